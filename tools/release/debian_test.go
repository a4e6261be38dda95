package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A systemd failure does not leave the package half configured. The scripts run with stubs for all
// the programs that they call.
func TestScriptsSurviveSystemd(t *testing.T) {
	dir := t.TempDir()
	for name, code := range map[string]string{"getent": "2", "useradd": "0", "install": "0",
		"systemctl": "1", "deb-systemd-invoke": "1"} {
		program := "#!/bin/sh\necho " + name + " $*\nexit " + code
		if err := os.WriteFile(filepath.Join(dir, name), []byte(program), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ script, action, want string }{
		{"postinst", "configure", "did not restart"}, {"postinst", "configure", "nologin choir-trainer"},
		{"prerm", "remove", "did not stop"}, {"postrm", "remove", "daemon-reload"},
	} {
		text, err := maintainerScripts.ReadFile("debian/" + c.script)
		if err != nil {
			t.Fatal(err)
		}
		sh := exec.Command("sh", "-c", strings.ReplaceAll(string(text), "/run/systemd/system", dir),
			c.script, c.action, "1.0")
		sh.Env = []string{"PATH=" + dir}
		if out, err := sh.CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v\n%s", c.script, err, out)
		}
	}
}

func TestPackageHasAllUnits(t *testing.T) {
	units, _ := filepath.Glob("../../deploy/systemd/choir-*")
	s := stagingDir{dir: t.TempDir()}
	for _, path := range units {
		s.install(file{path: strings.TrimPrefix(path, "../../")})
	}
	// each unit is installed as an example and for systemd
	if len(units) == 0 || len(s.contents) != 2*len(units) {
		t.Errorf("%v are installed as %v", units, s.contents)
	}
}
