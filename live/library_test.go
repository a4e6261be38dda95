//go:build linux

package live_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
)

const (
	appConfig = `{"name": "app", "dir": "app", "paused": true}`
	appRow    = `{"hour": 20, "device": "mobile", "source": "search", "category": "books", ` +
		`"favourite": true, "price": 18.5, "discount": false, "rating": 4.5, "usual_spend": 30, ` +
		`"visits": 3, "pages": 14, "seconds": 400}`
)

// A C program that uses libchoir does everything that a node does, alongside two ordinary nodes.
func TestLibrary(t *testing.T) {
	tier.Library.Require(t)
	s := newSite(t)
	s.bootstrap()
	for i, n := range []string{"n1", "n2"} {
		s.enrol(n)
		s.generate(n, i+1, 600)
	}
	a := startApp(s)
	a.want("2", "open")
	s.choir("token", "create", "--out", "app.token")
	s.choir("data", "generate", "shop", "--seed", "3", "--sessions", "600", "--to", "app-data")
	write(t, s.path("shop.json"), read(t, "../examples/app/shop.json"))
	a.do("enrol app.token")
	a.do("open")
	a.do("schema shop.json")
	added := a.do("rows shop app-data/sessions.csv")
	if got := decode[struct{ Added int }](t, added); got.Added != 600 {
		t.Fatalf("%d rows were added, want 600", got.Added)
	}
	a.want("1", "predict purchase "+appRow)

	a.do("train")
	s.submit("with", map[string]string{"rounds": "2", "minimum_cohort": "3"})
	a.wantCounted(s.ended("with", tier.Timeout), 3)
	id := a.predictsLike("n1")
	feedback := fmt.Sprintf(`feedback purchase {"prediction_id": %q, "outcome": true}`, id)
	if got := decode[struct{ Examples int }](t, a.do(feedback)); got.Examples != 1 {
		t.Errorf("feedback made %d rows, want 1", got.Examples)
	}

	a.do("pause")
	s.submit("without", map[string]string{"rounds": "2", "model": "second"})
	a.wantCounted(s.ended("without", tier.Timeout), 2)
	eventually(t, tier.Timeout, "a paused app gets releases", func() error {
		if code, text := a.try("predict second " + appRow); code != "0" {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	own, ordinary := listeners(t, a.cmd), listeners(t, s.procs["n1"].cmd)
	if own != 0 || ordinary != 3 {
		t.Errorf("the app has %d listeners, want none; a node has %d, want 3", own, ordinary)
	}
	a.do("close")

	s.stopAll() // the node needs no network to open and predict
	if out, errs, code := run(s.dir, s.env(), "", compile(s, "testdata/mistakes.c"), appConfig,
		appRow); code != 0 {
		t.Errorf("mistakes: exit %d\n%s%s", code, out, errs)
	}
}

// A C program fetches a job's encoder, trains on its texts, and predicts without a coordinator.
func TestLibraryWithAnEncoder(t *testing.T) {
	tier.Library.Require(t)
	s := newSite(t)
	if err := os.CopyFS(s.path("tiny"), encodertest.Folder(1)); err != nil {
		t.Fatal(err)
	}
	write(t, s.path("asks.json"), `{"name": "asks", "unit": "question", "label": "intent", "columns": [
		{"name": "question", "kind": "text", "encoder": "tiny"},
		{"name": "intent", "kind": "category", "categories": ["card", "delivery"]}]}`)
	write(t, s.path("asks.csv"),
		"question,intent\n"+strings.Repeat("my card is lost,card\nwhere is my parcel,delivery\n", 40))
	write(t, s.path("intent.yaml"),
		plainUnlessSet("name: intent\nschema: asks.json\nminimum_cohort: 2\nrounds: 2"))
	s.bootstrap()
	s.enrol("n1")
	s.choir("data", "import", "--config", "n1.yaml", "--schema", "asks.json", "asks.csv")
	s.choir("token", "create", "--out", "app.token")
	a := startApp(s)
	for _, command := range []string{"enrol app.token", "open", "schema asks.json",
		"rows asks asks.csv", "train"} {
		a.do(command)
	}
	s.choir("job", "submit", "intent.yaml")
	s.ended("intent", tier.Timeout)
	const ask = `predict intent {"question": "where is my parcel"}`
	eventually(t, tier.Timeout, "the app has the release", func() error {
		if code, text := a.try(ask); code != "0" {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	a.do("close")
	s.stopAll()
	a.do("open")
	for question, want := range map[string]string{"my parcel": "delivery", "card lost": "card"} {
		answer := a.do(fmt.Sprintf(`predict intent {"question": %q}`, question))
		if !strings.Contains(answer, fmt.Sprintf(`"data":[%q]`, want)) {
			t.Errorf("%q gets %s, want %s", question, answer, want)
		}
	}
}

// compile links a C program with the library and returns its path.
func compile(s *site, source string) string {
	s.t.Helper()
	dir := tier.Input(s.t, "LIBRARY")
	program := s.path(filepath.Base(source) + ".out")
	if out, err := exec.Command("gcc", "-std=c23", "-Wall", "-Wextra", "-pedantic", "-Werror",
		"-pthread", "-I../cmd/libchoir", source, "-L"+dir, "-lchoir", "-Wl,-rpath,"+dir,
		"-o", program).CombinedOutput(); err != nil {
		s.t.Fatalf("compile %s: %v\n%s", source, err, out)
	}
	return program
}

// app is a running instance of examples/app.
type app struct {
	*site
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func startApp(s *site) *app {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), compile(s, "../examples/app/app.c"), appConfig)
	cmd.Dir, cmd.Env, cmd.Stderr = s.dir, s.env(), os.Stderr
	in, _ := cmd.StdinPipe() // if this fails, so does Start
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = cmd.Wait() }) // the process is killed when the test ends
	return &app{s, cmd, in, bufio.NewReader(out)}
}

func (a *app) try(command string) (code, text string) {
	a.t.Helper()
	fmt.Fprintln(a.in, command)
	line, err := a.out.ReadString('\n')
	if err != nil {
		a.t.Fatalf("%s: %v", command, err)
	}
	code, text, _ = strings.Cut(line, " ")
	return code, text
}

func (a *app) want(code, command string) string {
	a.t.Helper()
	got, text := a.try(command)
	if got != code {
		a.t.Fatalf("%s: result %s, want %s: %s", command, got, code, text)
	}
	return text
}

func (a *app) do(command string) string {
	a.t.Helper()
	return a.want("0", command)
}

// wantCounted checks how many nodes each closed round has counted. The app is the third node: it
// must have receipts for all rounds, or have sent nothing.
func (a *app) wantCounted(j job, nodes int) {
	a.t.Helper()
	closed := slices.DeleteFunc(j.Rounds, func(r round) bool { return r.State != "closed" })
	if len(closed) < 2 ||
		slices.ContainsFunc(closed, func(r round) bool { return r.Accepted != nodes }) {
		a.t.Fatalf("job %s has the rounds %+v, want %d nodes in each", j.Name, closed, nodes)
	}
	eventually(a.t, tier.Timeout, "the app's receipts", func() error {
		all := slices.DeleteFunc(decode[struct{ Sent []sent }](a.t, a.do("status")).Sent,
			func(u sent) bool { return u.Job != j.Name || nodes == 3 && u.Outcome != "counted" })
		if nodes == 3 && len(all) < len(closed) || nodes < 3 && len(all) > 0 {
			return fmt.Errorf("it has sent %+v", all)
		}
		return nil
	})
}

// predictsLike compares the app's prediction with a node's, and returns the id of the app's
// prediction.
func (a *app) predictsLike(node string) string {
	a.t.Helper()
	type answer struct {
		Parameters map[string]string
		Outputs    []any
	}
	args := []string{"predict", "purchase", "--config", node + ".yaml", "-o", "json"}
	for name, value := range decode[map[string]json.RawMessage](a.t, appRow) {
		args = append(args, name+"="+strings.Trim(string(value), `"`))
	}
	var own, other answer
	eventually(a.t, tier.Timeout, "both have the release", func() error {
		code, text := a.try("predict purchase " + appRow)
		out, errs, exit := a.site.try(args...)
		if code != "0" || exit != 0 {
			return fmt.Errorf("%s; %s", text, errs)
		}
		own, other = decode[answer](a.t, text), decode[answer](a.t, out)
		return nil
	})
	if len(own.Outputs) == 0 || !reflect.DeepEqual(own.Outputs, other.Outputs) ||
		own.Parameters["digest"] != other.Parameters["digest"] {
		a.t.Errorf("the app answers %v, and %s %v", own, node, other)
	}
	return own.Parameters["prediction_id"]
}

// listeners counts the TCP and Unix sockets on which a process listens.
func listeners(t *testing.T, cmd *exec.Cmd) (n int) {
	t.Helper()
	proc := fmt.Sprint("/proc/", cmd.Process.Pid)
	open := map[string]bool{}
	files, _ := filepath.Glob(proc + "/fd/*")
	for _, file := range files {
		target, _ := os.Readlink(file) // the descriptor may be closed by now
		open[target] = true
	}
	for _, table := range []struct {
		name, listens string
		inode         int
	}{{"tcp", "0A", 9}, {"tcp6", "0A", 9}, {"unix", "00010000", 6}} {
		text, _ := os.ReadFile(proc + "/net/" + table.name) // a machine may have no IPv6
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > table.inode && f[3] == table.listens &&
				open["socket:["+f[table.inode]+"]"] {
				n++
			}
		}
	}
	return n
}
