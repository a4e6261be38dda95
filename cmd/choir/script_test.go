package main

import (
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/testmain"
	"choir.example/internal/testutil/tier"

	"github.com/rogpeppe/go-internal/testscript"
)

// Scripts wait more than they compute, so several run at the same time unless -parallel is set.
func TestMain(m *testing.M) {
	// the command line is parsed later and overrides this
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	testscript.Main(fastTests{m}, map[string]func(){"choir": cheap, "program": main})
}

// fastTests applies package testmain to the tests, but not to the commands that scripts start.
type fastTests struct{ m *testing.M }

func (f fastTests) Run() int { return testmain.Run(f.m) }

// cheap runs main with weak scrypt parameters, because the scripts decrypt keys about a hundred
// times. strength.txtar runs the real main.
func cheap() {
	const work = 4
	os.Exit(runProcess(&cli.Terminal{Out: os.Stdout, Err: os.Stderr, ScryptWork: work}))
}

func TestScripts(t *testing.T) { runScripts(t, "unit") }

func TestLongScripts(t *testing.T) {
	tier.Long.Require(t)
	runScripts(t, "long")
}

func TestCostlyScripts(t *testing.T) {
	tier.Costly.Require(t)
	runScripts(t, "costly")
}

func TestProgramScripts(t *testing.T) {
	tier.Programs.Require(t)
	runScripts(t, "programs")
}

func TestLimitScripts(t *testing.T) {
	tier.Limits.Require(t)
	runScripts(t, "limits")
}

// A script's directory determines its test tier, so every script must be in one of the directories
// above and must not skip itself.
func TestEveryScriptBelongsToATier(t *testing.T) {
	known := regexp.MustCompile(`^(unit|long|costly|programs|limits)/[^/]+\.txtar$`)
	skips := regexp.MustCompile(`(?m)^(\[.*\] )?(skip|stop)( |$)`)
	scripts := os.DirFS("testdata/script")
	err := fs.WalkDir(scripts, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(scripts, name)
		if !known.MatchString(name) || skips.Match(text) {
			t.Errorf("%s: want a path like %s, and neither skip nor stop", name, known)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// runScripts runs the scripts in a subdirectory of testdata/script. Each file is an end-to-end test
// whose commands run as separate choir processes.
func runScripts(t *testing.T, folder string) {
	t.Parallel()
	// scripts read it through $EXAMPLES/..
	program.TrackFiles(t, "../../model/internal/classic/testdata")
	program.TrackFiles(t, "../../model/internal/importer/testdata")
	inputs := []string{
		"SAMPLES=" + program.TrackFiles(t, "../../internal/data/readers/testdata/typed"),
		"ONNX=" + program.TrackFiles(t, "testdata/onnx"),
		"EXAMPLES=" + program.TrackFiles(t, "../../examples"),
	}
	testscript.Run(t, testscript.Params{
		Dir:                 filepath.Join("testdata", "script", folder),
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("USER", "ada")
			if folder != "limits" {
				env.Setenv("GOGC", "400") // most commands then end before their first collection
			}
			env.Vars = append(env.Vars, inputs...)
			return os.WriteFile(env.WorkDir+"/pass", []byte("many voices, one song\n"), 0o600)
		},
		Condition: func(cond string) (bool, error) {
			if cond == "root" {
				return os.Geteuid() == 0, nil
			}
			return false, fmt.Errorf("unknown condition %q", cond)
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"ports": ports(t), "fill": fill, "until": until, "capture": capture,
			"photos": photos, "orders": orders,
			"foreign": foreign, "post": post, "near": near,
			"questions": questions,
		},
	})
}

// ports NAME... sets variables to free ports on loopback.
func ports(t *testing.T) func(ts *testscript.TestScript, _ bool, names []string) {
	return func(ts *testscript.TestScript, _ bool, names []string) {
		for _, name := range names {
			ts.Setenv(name, freeport.Port(t))
		}
	}
}

// fill FILE... replaces $VARIABLES in files.
func fill(ts *testscript.TestScript, _ bool, files []string) {
	for _, name := range files {
		text := os.Expand(ts.ReadFile(name), ts.Getenv)
		ts.Check(os.WriteFile(ts.MkAbs(name), []byte(text), 0o600))
	}
}

// until REGEXP COMMAND... repeats a command until its output, including standard error, matches. It
// has to poll, because the events happen in other processes.
func until(ts *testscript.TestScript, _ bool, args []string) {
	want := regexp.MustCompile("(?m)" + args[0])
	var said string
	for began := time.Now(); time.Since(began) < tier.Timeout; {
		start := time.Now()
		cmd := exec.Command(args[1], args[2:]...)
		cmd.Dir = ts.MkAbs(".")
		for _, key := range []string{"HOME", "PATH", "USER", "TMPDIR", "CHOIR_CONTEXT", "CHOIR_NODE",
			"CHOIR_PASSPHRASE_FILE", "GOGC"} {
			if value := ts.Getenv(key); value != "" {
				cmd.Env = append(cmd.Env, key+"="+value)
			}
		}
		out, _ := cmd.CombinedOutput() // only the output matters
		if said = string(out); want.MatchString(said) {
			return
		}
		// Leave CPU time for the other processes, and poll less often during a long wait.
		pause := max(100*time.Millisecond, 4*time.Since(start), time.Since(began)/4)
		time.Sleep(min(pause, time.Second))
	}
	ts.Fatalf("%s never printed %q; last it said\n%s", strings.Join(args[1:], " "), args[0], said)
}

// post URL FILE sends a file with the bearer token $TOKEN, and prints the status and the response.
func post(ts *testscript.TestScript, _ bool, args []string) {
	r, err := http.NewRequest("POST", args[0], strings.NewReader(ts.ReadFile(args[1])))
	ts.Check(err)
	r.Header.Set("Authorization", "Bearer "+ts.Getenv("TOKEN"))
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	ts.Check(err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	ts.Check(err)
	fmt.Fprintf(ts.Stdout(), "%d %s\n", reply.StatusCode, body)
}

// foreign FROM TO copies a model file as another program would write it: without our metadata, and
// with names like PyTorch's.
func foreign(ts *testscript.TestScript, _ bool, args []string) {
	from := []byte(ts.ReadFile(args[0]))
	n := binary.LittleEndian.Uint64(from)
	var header map[string]any
	ts.Check(json.Unmarshal(from[8:8+n], &header))
	delete(header, "__metadata__")
	for _, name := range slices.Sorted(maps.Keys(header)) {
		tensor := header[name]
		delete(header, name)
		header["net."+name] = tensor
	}
	text, err := json.Marshal(header)
	ts.Check(err)
	to := append(binary.LittleEndian.AppendUint64(nil, uint64(len(text))), text...)
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), append(to, from[8+n:]...), 0o600))
}

// capture NAME FILE REGEXP sets a variable to the first group that matches in a file, stdout or
// stderr.
func capture(ts *testscript.TestScript, _ bool, args []string) {
	m := regexp.MustCompile("(?m)" + args[2]).FindStringSubmatch(ts.ReadFile(args[1]))
	if m == nil {
		ts.Fatalf("%s holds nothing like %q", args[1], args[2])
	}
	ts.Setenv(args[0], strings.TrimSpace(m[1]))
}
