// Package python runs trainers for tests.
package python

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// With returns a Python that has a package, or skips the test. It prefers the system's, for which
// Debian installs packages.
func With(t testing.TB, name string) string {
	t.Helper()
	const has = "import importlib.util, sys; sys.exit(not importlib.util.find_spec(sys.argv[1]))"
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(python, "-c", has, name).Run() == nil {
			return python
		}
	}
	t.Skipf("there is no python3 with %s here (Debian: apt-get install python3-numpy python3-torch)",
		name)
	return ""
}

// Example returns a file of examples/trainer.
func Example(t testing.TB, name string) string {
	t.Helper()
	for _, up := range []string{"..", "../..", "../../..", "../../../.."} {
		if body, err := os.ReadFile(filepath.Join(up, "examples", "trainer", name)); err == nil {
			return string(body)
		}
	}
	t.Fatalf("there is no example %s", name)
	return ""
}

// Trainer puts a script that needs a package into dir as train.py, beside choir.py, and lets it
// save start.safetensors. It returns the script's command and that file.
func Trainer(t testing.TB, dir, needs, script string) (command []string, start string) {
	t.Helper()
	command = []string{With(t, needs), filepath.Join(dir, "train.py")}
	for name, text := range map[string]string{"train.py": script, "choir.py": Example(t, "choir.py")} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	start = filepath.Join(dir, "start.safetensors")
	if out, err := exec.Command(command[0], command[1], "--save", start).CombinedOutput(); err != nil {
		t.Fatalf("save the model: %v\n%s", err, out)
	}
	return command, start
}
