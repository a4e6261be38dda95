//go:build unix

package trainer

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/job/trainercode"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// scaled predicts the product of a module's constant and a number in a data file.
const scaled = `import json, os, choir
from app import factor
number = json.load(open(os.path.join(os.path.dirname(factor.__file__), "number.json")))
choir.predictor(lambda model, x: [factor.FACTOR * number for _ in x])
choir.serve({"w": [0]})
`

// installation is a directory with the script `scaled`, as train.py and as the module app.main.
type installation struct {
	t           *testing.T
	dir, python string
}

func install(t *testing.T) installation {
	in := installation{t: t, dir: t.TempDir(), python: python.With(t, "json")}
	if err := os.Mkdir(filepath.Join(in.dir, "app"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"train.py": scaled, "app/main.py": scaled,
		"choir.py": python.Example(t, "choir.py"), "app/__init__.py": "", "unused.py": "",
		"app/factor.py": "from .base import FACTOR\n", "app/base.py": "FACTOR = 2\n",
		"app/number.json": "3"} {
		in.write(name, text)
	}
	return in
}

func (in installation) write(name, text string) {
	if err := os.WriteFile(filepath.Join(in.dir, name), []byte(text), 0o644); err != nil {
		in.t.Fatal(err)
	}
}

func (in installation) command(args ...string) *exec.Cmd {
	cmd := exec.Command(in.python, args...)
	cmd.Dir = in.dir
	cmd.Env = append(os.Environ(), "PYTHONPATH="+in.dir)
	return cmd
}

func (in installation) save(args ...string) *model.Model {
	if out, err := in.command(append(args, "--save", "start")...).CombinedOutput(); err != nil {
		in.t.Fatalf("%v\n%s", err, out)
	}
	a := model.Architecture{Model: filepath.Join(in.dir, "start")}
	m, err := a.ReadExternal(model.Head{}, []int{1}, 1, nil)
	if err != nil {
		in.t.Fatal(err)
	}
	return m
}

// listen starts train.py on a socket, and returns the socket's path once it accepts connections.
func (in installation) listen() string {
	path := filepath.Join(in.dir, "s")
	cmd := in.command("train.py", "--socket", path)
	output, err := cmd.StderrPipe()
	if err := cmp.Or(err, cmd.Start()); err != nil {
		in.t.Fatal(err)
	}
	in.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		in.t.Fatalf("the trainer does not listen: %v", err)
	}
	return path
}

// kinds lists the ways to start a trainer.
var kinds = []string{"script", "shell", "module", "socket", "launcher"}

// configure returns the initial model and the configuration of one of the kinds.
func (in installation) configure(kind string) (*model.Model, Config) {
	args := []string{"train.py"}
	if kind == "module" {
		args = []string{"-m", "app.main"}
	}
	m := in.save(args...)
	cfg := Config{Command: append([]string{in.python}, args...), Dir: in.dir}
	switch kind {
	case "shell":
		cfg.Command = []string{"sh", "-c", in.python + " train.py"}
	case "socket":
		cfg = Config{Socket: in.listen()}
	case "launcher":
		unit, err := os.ReadFile("../../../deploy/systemd/choir-trainer@.service")
		if err != nil {
			in.t.Fatal(err)
		}
		_, text, _ := strings.Cut(string(unit), ` -c "`)
		text, _, _ = strings.Cut(text, `"`)
		text = strings.NewReplacer(`\n`, "\n", "/etc/choir", in.dir).Replace(text)
		cfg.Command = []string{in.python, "-c", text}
	}
	return m, cfg
}

func predictWith(
	t *testing.T, p *Program, m *model.Model, code trainercode.Files,
) (float32, error) {
	s, err := p.Open(m, Caller{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.Code = code
	out := make([]float32, 1)
	err = s.Predict(t.Context(), []float32{0}, out)
	return out[0], err
}

func TestCodeCoversImportedLocalModules(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	in := install(t)
	code := in.save("train.py").External.Code
	want := []string{trainercode.Script, "app/__init__.py", "app/base.py", "app/factor.py"}
	if got := slices.Sorted(maps.Keys(code)); !slices.Equal(got, want) {
		t.Errorf("the code is %v; want %v", got, want)
	}
	for _, args := range [][]string{{"-m", "app.main"}, {"app/main.py"}} {
		if names := code.Differing(in.save(args...).External.Code); names != nil {
			t.Errorf("%v: the same code in a package differs in %v", args, names)
		}
	}
	in.write("__init__.py", "") // the name of this directory must not matter
	in.write("renamed.py", strings.ReplaceAll(scaled, "\n", "\r\n"))
	in.write("choir.py", python.Example(t, "choir.py")+"# the next version\n")
	if names := code.Differing(in.save("renamed.py").External.Code); names != nil {
		t.Errorf("another name, CRLF and an upgrade of choir have changed %v", names)
	}
}

// lazy is like scaled, but it imports its modules only when it predicts.
const lazy = `import inspect, os, choir
@choir.predictor
def predict(model, x):
    from app import factor, base
    assert str(base.FACTOR) in inspect.getsource(base)
    try:
        import optional
        return [-1 for _ in x]
    except ImportError:
        here = os.path.dirname(__file__)
        number = int(open(os.path.join(here, "beside")).read()) * int(open("relative").read())
        return [factor.FACTOR * number for _ in x]
choir.serve({"w": [0]})
`

func TestFilesReplacedAfterTheDigestNeverRun(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			in := install(t)
			in.update(map[string]string{"train.py": lazy, "app/main.py": lazy, "beside": "3",
				"app/beside": "3", "relative": "1"})
			m, cfg := in.configure(kind)
			var saved *Code
			training := New(cfg)
			training.Keep = func(c *Code) error { saved = c; return nil }
			serving := New(cfg)
			serving.Keep = training.Keep
			serving.Saved = func() *Code { return saved }
			for _, p := range []*Program{training, serving} {
				defer p.Close()
				if err := p.CheckCode(t.Context(), Caller{}, m.External.Code); err != nil {
					t.Fatal(err)
				}
			}
			expect := func(when string, p *Program) {
				if got, err := predictWith(t, p, m, m.External.Code); err != nil || got != 6 {
					t.Errorf("%s: %v, %v; want 6", when, got, err)
				}
			}
			in.update(map[string]string{"app/base.py": "FACTOR = -10", "optional.py": "pass"})
			expect("in training", training)
			expect("in serving", serving)

			serving.Stop()
			in.update(map[string]string{"train.py": "not Python at all", "app/main.py": "",
				"app/__init__.py": "raise SystemExit", "app/factor.py": ""})
			expect("with a broken installation", serving)
		})
	}
}

// Python has read these files before choir can, and each replaces itself.
func TestFilesReplacedBeforeTheDigestNeverRun(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	const serve = `
import choir
choir.predictor(lambda model, x: [FACTOR for _ in x])
choir.serve({"w": [0]})
`
	const replaced = "import os\nos.replace('next', __file__)\nFACTOR = 2"
	for name, files := range map[string]map[string]string{
		"script": {"train.py": replaced + serve, "next": "FACTOR = 6" + serve},
		"module": {"train.py": "from net import FACTOR" + serve, "net.py": replaced,
			"next": "FACTOR = 6"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := install(t)
			in.update(files)
			m, cfg := in.configure("script")
			in.update(files)
			p := New(cfg)
			p.Keep = func(*Code) error { return nil }
			defer p.Close()
			if got, err := predictWith(t, p, m, m.External.Code); err != nil || got != 6 {
				t.Errorf("%v, %v; want 6", got, err)
			}
		})
	}
}

// PyTorch's data loaders may start their workers like this.
func TestSpawnedWorkersRunTheDigestedCode(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	checkWorkers(t, "multiprocessing",
		`concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))`)
}

// scikit-learn's n_jobs starts these workers.
func TestJoblibWorkersRunTheDigestedCode(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	checkWorkers(t, "joblib", "joblib.externals.loky.ProcessPoolExecutor(1)")
}

// checkWorkers replaces a running trainer's files, and predicts in a library's pool of processes.
func checkWorkers(t *testing.T, library, pool string) {
	script := fmt.Sprintf(`import concurrent.futures, %s, choir
def work():
    from app import base
    return 3 * base.FACTOR
@choir.predictor
def predict(model, x):
    with %s as pool:
        return [pool.submit(work).result() for _ in x]
if __name__ == "__main__":
    choir.serve({"w": [0]})
`, library, pool)
	in := install(t)
	in.python = python.With(t, library)
	in.write("train.py", script)
	m, cfg := in.configure("script")
	p := New(cfg)
	p.Keep = func(*Code) error { return nil }
	defer p.Close()
	if err := p.CheckCode(t.Context(), Caller{}, m.External.Code); err != nil {
		t.Fatal(err)
	}
	in.write("train.py", strings.Replace(script, "3 *", "4 *", 1))
	in.write("app/base.py", "FACTOR = -10")
	if got, err := predictWith(t, p, m, m.External.Code); err != nil || got != 6 {
		t.Errorf("%v, %v; want 6", got, err)
	}
}

// Each script imports one of its own modules before choir, which makes a trainer restart.
func TestRestartKeepsAProgramsInput(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	const serve = `
import choir
choir.predictor(lambda model, x: [int(number) for _ in x])
choir.serve({"w": [0]})
`
	for name, script := range map[string]string{
		"arguments": "import sys, app\nnumber = sys.argv.pop() if '6' in sys.argv else 0",
		"directory": "import os, app\nos.chdir('app')\nimport choir\n" +
			"number = open('six').read()\nos.chdir('..')",
		"child": "import subprocess, sys, app, choir\n" +
			"number = subprocess.check_output([sys.executable, 'child.py'], input=b'6')",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := install(t)
			in.update(map[string]string{"train.py": script + serve, "app/six": "6",
				"child.py": "import app\nline = input()\nimport choir\nprint(line)"})
			m, cfg := in.configure("script")
			cfg.Command = append(cfg.Command, "6")
			p := New(cfg)
			p.Keep = func(*Code) error { return nil }
			defer p.Close()
			if got, err := predictWith(t, p, m, m.External.Code); err != nil || got != 6 {
				t.Errorf("%v, %v; want 6", got, err)
			}
		})
	}
}

func TestListenerThatAddsItsOwnFlagSwitchesCode(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	in := install(t)
	in.write("train.py", "import sys\nsys.argv += ['--socket', 's']\n"+scaled)
	m, cfg := in.configure("socket")
	in.write("app/base.py", "FACTOR = 5")
	p := New(cfg)
	defer p.Close()
	if got, err := predictWith(t, p, m, nil); err != nil || got != 15 {
		t.Errorf("%v, %v; want 15", got, err)
	}
}

// An upgrade of the Debian package replaces the unit, but not the owner's files.
func TestUnitStartsATrainerWithoutLaunch(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	in := install(t)
	in.write("choir.py", python.Example(t, "choir.py")+"del launch\n")
	m, cfg := in.configure("launcher")
	p := New(cfg)
	defer p.Close()
	if got, err := predictWith(t, p, m, nil); err != nil || got != 6 {
		t.Errorf("%v, %v; want 6", got, err)
	}
}

func TestSavedCodeOutlastsItsFiles(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	for _, kind := range []string{"script", "shell", "module", "socket", "without the hook"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			in := install(t)
			m, cfg := in.configure(kind)
			if kind == "without the hook" {
				cfg.Command = []string{in.python, "-E", "train.py"}
			}
			var saved *Code
			p := New(cfg)
			p.Keep = func(c *Code) error { saved = c; return nil }
			defer p.Close()
			expect := func(when string, code trainercode.Files, want float32) {
				t.Helper()
				if got, err := predictWith(t, p, m, code); err != nil || got != want {
					t.Fatalf("%s: %v, %v; want %v", when, got, err, want)
				}
			}
			expect("at first", m.External.Code, 6)

			in.write("app/base.py", "FACTOR = -10\n")
			expect("during a run", nil, 6)
			p.Refresh()
			expect("in the next run of a job that names no code", nil, -30)
			_, err := predictWith(t, p, m, m.External.Code)
			if other, ok := errors.AsType[*OtherCodeError](err); !ok ||
				!strings.HasSuffix(other.Error(), "app/base.py differs") {
				t.Fatalf("without a copy: %v", err)
			}

			p.Saved = func() *Code { return saved }
			expect("with the copy", m.External.Code, 6)
		})
	}
}

// Python cannot tell that a module was replaced if its size and time are the same.
func TestStaleBytecodeNeverRuns(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	for _, how := range []string{"module", "socket"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			in := install(t)
			replace := func(text string) {
				in.write("app/base.py", text)
				at := time.Unix(1e9, 0)
				if err := os.Chtimes(filepath.Join(in.dir, "app/base.py"), at, at); err != nil {
					t.Fatal(err)
				}
			}
			replace("FACTOR = 2\n")
			if err := in.command("-m", "compileall", "app").Run(); err != nil {
				t.Fatal(err)
			}
			m := in.save("train.py")
			cfg := Config{Command: []string{in.python, "-m", "app.main"}, Dir: in.dir}
			if how == "socket" {
				cfg = Config{Socket: in.listen()}
			}
			p := New(cfg)
			p.Keep = func(*Code) error { return nil }
			defer p.Close()
			if err := p.CheckCode(t.Context(), Caller{}, m.External.Code); err != nil {
				t.Fatal(err)
			}

			replace("FACTOR = 5\n")
			p.Stop()
			if got, err := predictWith(t, p, m, nil); err != nil || got != 15 {
				t.Errorf("with stale bytecode: %v, %v; want 15", got, err)
			}
		})
	}
}

// Each trainer predicts 6, and its saved copy still does after the owner has changed the code.
func TestSavedCodeRunsWhereItWasInstalled(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	const serve = `
import choir, net
choir.predictor(lambda model, x: [net.FACTOR * NUMBER for _ in x])
choir.serve({"w": [0]})
`
	const fromParent = `import pathlib
NUMBER = int((pathlib.Path(__file__).parent.parent / "number").read_text())`
	type files = map[string]string // an empty text removes a file
	for name, c := range map[string]struct {
		dir           string
		args          []string
		before, after files
	}{
		"with data in the parent directory": {"src", []string{"train.py"},
			files{"train.py": fromParent + serve, "../number": "3"},
			files{"net.py": "FACTOR = 0"}},
		"among libraries": {"site-packages", []string{"-m", "app.main"},
			files{"app/main.py": "NUMBER = 3" + serve},
			files{"app/main.py": "NUMBER = 100" + serve}},
		"after a module became a package": {"src", []string{"train.py"},
			files{"train.py": "NUMBER = 3" + serve},
			files{"net.py": "", "net/__init__.py": "FACTOR = 0"}},
		"after a package became a module": {"src", []string{"train.py"},
			files{"train.py": "from parts import NUMBER" + serve, "parts/__init__.py": "NUMBER = 3"},
			files{"parts/__init__.py": "", "parts.py": "NUMBER = 0"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := installation{t, filepath.Join(t.TempDir(), "home", c.dir), python.With(t, "json")}
			in.update(files{"choir.py": python.Example(t, "choir.py"), "net.py": "FACTOR = 2"})
			in.update(c.before)
			m := in.save(c.args...)
			var saved *Code
			p := New(Config{Command: append([]string{in.python}, c.args...), Dir: in.dir})
			p.Keep = func(c *Code) error { saved = c; return nil }
			p.Saved = func() *Code { return saved }
			defer p.Close()
			if err := p.CheckCode(t.Context(), Caller{}, m.External.Code); err != nil {
				t.Fatal(err)
			}
			p.Stop()
			in.update(c.after)
			if got, err := predictWith(t, p, m, m.External.Code); err != nil || got != 6 {
				t.Errorf("the copy predicts %v, %v; want 6", got, err)
			}
		})
	}
}

// update writes files, and removes those whose text is empty.
func (in installation) update(files map[string]string) {
	for name, text := range files {
		path := filepath.Join(in.dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.RemoveAll(path))
		if err != nil {
			in.t.Fatal(err)
		}
		if text != "" {
			in.write(name, text)
		}
	}
}
