// Package python helps tests find a Python interpreter and set up external trainer scripts.
package python

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// With returns a Python interpreter that has the given comma-separated packages, or fails the test.
// Pass "json" if only the standard library is needed. It is CHOIR_PYTHON, or else python3. The path
// is the interpreter's own, because a version manager's wrapper starts slowly.
func With(t testing.TB, names string) string {
	t.Helper()
	const has = "import importlib.util as u, sys; print(sys.executable, end=''); " +
		"sys.exit(not all(map(u.find_spec, sys.argv[1].split(','))))"
	python := cmp.Or(os.Getenv("CHOIR_PYTHON"), "python3")
	path, err := exec.Command(python, "-c", has, names).Output()
	if err != nil {
		t.Fatalf("%s lacks the packages %s (%v); set CHOIR_PYTHON, or use .ci/run python",
			python, names, err)
	}
	return string(path)
}

// Example returns the contents of a file in examples/trainer.
func Example(t testing.TB, name string) string {
	t.Helper()
	return read(t, filepath.Join(repoRoot(t), "examples", "trainer", name))
}

func repoRoot(t testing.TB) string {
	t.Helper()
	for depth := range 8 {
		up := strings.Repeat("../", depth+1)
		if _, err := os.Stat(filepath.Join(up, "examples", "trainer")); err == nil {
			return up
		}
	}
	t.Fatal("examples/trainer was not found in any parent directory of the test")
	return ""
}

func read(t testing.TB, path string) string {
	t.Helper()
	body, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// Trainer writes the script to dir as train.py, next to choir.py, and runs it with --save to create
// start.safetensors. `needs` lists the Python packages that the script requires. Trainer returns
// the command that runs the script and the path of the saved model.
func Trainer(t testing.TB, dir, needs, script string) (command []string, start string) {
	t.Helper()
	files := map[string]string{"train.py": script, "choir.py": Example(t, "choir.py")}
	return savedModel(t, dir, needs, files)
}

// Packaged is like Trainer, but uses the Python package in python/choir instead of the single file
// choir.py. `args` are extra arguments for the script, and follow the --save flag.
func Packaged(
	t testing.TB, dir, needs, script string, args ...string,
) (command []string, start string) {
	t.Helper()
	return savedModel(t, dir, needs, withPackage(t, "train.py", script), args...)
}

// Strategy writes the script to dir as strategy.py, next to the Python package, and returns the
// command that runs it.
func Strategy(t testing.TB, dir, needs, script string) []string {
	t.Helper()
	writeFiles(t, dir, withPackage(t, "strategy.py", script))
	return []string{With(t, needs), filepath.Join(dir, "strategy.py")}
}

func withPackage(t testing.TB, name, script string) map[string]string {
	t.Helper()
	files := map[string]string{name: script}
	modules, _ := filepath.Glob(filepath.Join(repoRoot(t), "python", "choir", "*.py"))
	for _, path := range modules {
		files[filepath.Join("choir", filepath.Base(path))] = read(t, path)
	}
	return files
}

func writeFiles(t testing.TB, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755),
			os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

func savedModel(
	t testing.TB, dir, needs string, files map[string]string, args ...string,
) (command []string, start string) {
	t.Helper()
	command = []string{With(t, needs), filepath.Join(dir, "train.py")}
	writeFiles(t, dir, files)
	start = filepath.Join(dir, "start.safetensors")
	save := exec.Command(command[0], append([]string{command[1], "--save", start}, args...)...)
	if out, err := save.CombinedOutput(); err != nil {
		t.Fatalf("save the model: %v\n%s", err, out)
	}
	return command, start
}
