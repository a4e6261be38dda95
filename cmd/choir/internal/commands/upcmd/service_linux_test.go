package upcmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node"
)

func memberIn(t *testing.T, dir string) *member {
	t.Setenv("HOME", "/home/ada")
	t.Setenv("SSL_CERT_FILE", "")
	t.Setenv("SSL_CERT_DIR", "")
	m := &member{dir: dir}
	m.Name, m.config.Dir = "east", filepath.Join(dir, "node")
	return m
}

func TestUnitCanWriteWhereNodeAndTrainerDo(t *testing.T) {
	plain, trains := memberIn(t, "/home/ada/east"), memberIn(t, "/srv/100% \"$a\"\\")
	trains.config.Trainer = node.TrainerConfig{Dir: "/opt/train", Files: "/mnt/a\nb/files",
		Models: map[string]node.TrainerConfig{"m": {Dir: "/opt/m"}}}
	for _, c := range []struct {
		m    *member
		uid  int
		want []string
	}{
		{plain, 1000, []string{"User=1000", "ProtectSystem=strict", "ProtectHome=read-only",
			"PrivateTmp=true", "CapabilityBoundingSet=",
			`ReadWritePaths="-/home/ada/.cache" "-/home/ada/east" "-/home/ada/east/node"`}},
		{plain, 0, []string{"CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_NET_BIND_SERVICE"}},
		{trains, 1000, []string{`ReadWritePaths="-/home/ada/.cache" "-/mnt" "-/opt/m" ` +
			`"-/opt/train" "-/srv/100%% \"$a\"\\" "-/srv/100%% \"$a\"\\/node"`}},
		{memberIn(t, "/tmp/east"), 1000, []string{"PrivateTmp=false"}},
	} {
		text := string(c.m.unit("/usr/bin/choir", "-/etc/choir/east.env", c.uid))
		for _, line := range c.want {
			if !strings.Contains(text, "\n"+line+"\n") {
				t.Errorf("no line %s in\n%s", line, text)
			}
		}
	}
}

func TestProxyPasswordStaysOutOfTheUnit(t *testing.T) {
	m := memberIn(t, t.TempDir())
	if err := os.Mkdir(m.config.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"https_proxy", "HTTP_PROXY", "http_proxy", "no_proxy"} {
		t.Setenv(name, "")
	}
	t.Setenv("HTTPS_PROXY", `http://ada:secret$"@proxy.example:3128`)
	t.Setenv("NO_PROXY", "10.0.0.0/8")
	path, steps, err := m.writeUnit()
	if err != nil {
		t.Fatal(err)
	}
	const installed = "/etc/choir/choir-node-east.env\n"
	unit, _ := os.ReadFile(path)
	if strings.Contains(string(unit)+steps, "secret") ||
		!strings.Contains(string(unit), "\nEnvironmentFile="+installed) {
		t.Errorf("%s\n%s", unit, steps)
	}
	own := filepath.Join(m.config.Dir, "proxy.env")
	if !strings.Contains(steps, "sudo install -D -m 0600 "+own+" "+installed) {
		t.Error(steps)
	}
	want := `HTTPS_PROXY="http://ada:secret\$\"@proxy.example:3128"` + "\nNO_PROXY=\"10.0.0.0/8\"\n"
	got, _ := os.ReadFile(own)
	info, err := os.Stat(own)
	if err != nil || string(got) != want || info.Mode().Perm() != 0o600 {
		t.Errorf("%s\n%v, %v", got, info, err)
	}
}

func TestServiceTrustsTheSameCertificates(t *testing.T) {
	m := memberIn(t, t.TempDir())
	if err := os.Mkdir(m.config.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(m.dir)
	t.Setenv("SSL_CERT_FILE", "ca.pem")
	t.Setenv("SSL_CERT_DIR", "/etc/company::certs")
	if _, _, err := m.writeUnit(); err != nil {
		t.Fatal(err)
	}
	want := `SSL_CERT_FILE="` + m.dir + `/ca.pem"` + "\n" +
		`SSL_CERT_DIR="/etc/company:` + m.dir + `/certs"` + "\n"
	got, _ := os.ReadFile(filepath.Join(m.config.Dir, "proxy.env"))
	if !strings.HasSuffix(string(got), want) {
		t.Errorf("the service has the variables\n%s\nwant\n%s", got, want)
	}
	unit := memberIn(t, "/home/ada/east").unit("/usr/bin/choir", "", 1000, "/tmp/ca.pem")
	if !strings.Contains(string(unit), "\nPrivateTmp=false\n") {
		t.Errorf("the service cannot see a certificate in /tmp:\n%s", unit)
	}
}

func TestSystemdAcceptsTheUnitAndRatesItOK(t *testing.T) {
	tier.Deploy.Require(t)
	path := filepath.Join(t.TempDir(), "choir-node-east.service")
	unit := memberIn(t, "/home/ada/100% east").unit("/bin/true", "-/etc/choir/east.env", 1000)
	if err := os.WriteFile(path, unit, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("systemd-analyze", "verify", "--man=no", path).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("verify: %v\n%s", err, out)
	}
	out, err = exec.Command("systemd-analyze", "security", "--offline=yes", "--threshold=30",
		"--no-pager", path).CombinedOutput()
	if err != nil {
		t.Errorf("want an exposure of at most 3.0: %v\n%s", err, out)
	}
}
