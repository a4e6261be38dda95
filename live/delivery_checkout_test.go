//go:build linux

package live_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// shopProgram is a program of examples/shop with the federation that its README starts.
type shopProgram struct {
	chain
	name, root string
	steps      []pageStep // the README's steps after choir up
	up         *process
	url        string // of the first node
}

// startShopProgram runs the first step under a heading of the example's README. The example is
// copied to an empty module, so it can import only the standard library. jobKeys shorten training.
func startShopProgram(t *testing.T, name, heading, jobKeys string) *shopProgram {
	trackSources(t)
	root, example := t.TempDir(), "examples/shop/"+name
	for _, dir := range []string{example, "internal/data/samples/tables/trips"} {
		if err := os.CopyFS(filepath.Join(root, dir), os.DirFS("../"+dir)); err != nil {
			t.Fatal(err)
		}
	}
	write(t, filepath.Join(root, "go.mod"), "module shop\n\ngo 1.26\n")
	_, page, _ := strings.Cut(read(t, "../"+example+"/README.md"), "\n## "+heading+"\n")
	steps := stepsOf(t, page)
	setup, found := strings.CutSuffix(steps[0].commands, "choir up build/"+name+"\n")
	if !found {
		t.Fatalf("the first step does not end with choir up:\n%s", setup)
	}
	if _, errs, code := run(root, os.Environ(), "", "bash", "-ec", setup); code != 0 {
		t.Fatalf("%sexit %d\n%s", setup, code, errs)
	}
	p := &shopProgram{chain: chain{t, filepath.Join(root, "build", name)}, name: name, root: root,
		steps: steps[1:]}
	job := filepath.Join(p.dir, "job.yaml")
	replaced := regexp.MustCompile(`(?m)^(rounds|gate_student):.*$`)
	write(t, job, replaced.ReplaceAllString(read(t, job), "")+jobKeys)
	p.serve()
	return p
}

func (p *shopProgram) serve() {
	p.up = p.start(choir)
	eventually(p.t, tier.Timeout, "the summary", func() error {
		if !p.up.running() {
			p.t.Fatal("choir up has ended")
		}
		text, _ := os.ReadFile(filepath.Join(p.dir, "summary"))
		if !strings.HasSuffix(string(text), "}\n") {
			return fmt.Errorf("incomplete: %q", text)
		}
		p.url = decode[upSummary](p.t, string(text)).Nodes[0].URL
		return nil
	})
}

// step runs a step of the README. The first one changes the directory and sets NODE.
func (p *shopProgram) step(i int) string {
	p.t.Helper()
	dir, env := p.root, append(p.env(), "PATH="+filepath.Dir(choir)+":"+os.Getenv("PATH"))
	if i > 0 {
		dir, env = p.dir, append(env, "NODE="+p.url)
	}
	out, errs, code := run(dir, env, "", "bash", "-ec", p.steps[i].commands)
	if code != 0 || strings.Contains(errs, p.name+": warning") {
		p.t.Fatalf("%sexit %d\n%s%s", p.steps[i].commands, code, out, errs)
	}
	p.t.Log(out)
	return out
}

// printsQuoted runs a step, and compares its output with the README's except for the numbers.
func (p *shopProgram) printsQuoted(i int) {
	p.t.Helper()
	number := regexp.MustCompile(`(?m)(^| )-?[\d.]+`)
	mask := func(s string) string { return number.ReplaceAllString(s, " N") }
	if line := missingLine(mask(p.steps[i].quoted), mask(p.step(i)), nil); line != "" {
		p.t.Errorf("%sdoes not print %q", p.steps[i].commands, line)
	}
}

func (p *shopProgram) call(args string) (output string, code int) {
	out, errs, code := run(p.dir, p.env(), "",
		append([]string{"./" + p.name, "-node", p.url}, strings.Fields(args)...)...)
	return out + errs, code
}

func (p *shopProgram) expect(args string, wantCode int, pattern string) {
	p.t.Helper()
	if out, code := p.call(args); code != wantCode || !regexp.MustCompile(pattern).MatchString(out) {
		p.t.Errorf("%s: exit %d, want %d and %q:\n%s", args, code, wantCode, pattern, out)
	}
}

func TestDeliveryExample(t *testing.T) {
	tier.Guides.Require(t)
	t.Parallel()
	p := startShopProgram(t, "delivery", "Plan a route",
		"rounds: 3\nstudent_rows: 200\ngate_int8: 1\ngate_pruned: 1\ngate_student: 1\n")
	route := p.step(0)
	if !strings.Contains(route, "planned again for the hour from 17:00") ||
		!regexp.MustCompile(`\n1[78]:\d\d arrive East Harlem North\n$`).MatchString(route) {
		t.Error("the route must be planned again, and return to the depot before 19:00")
	}
	p.printsQuoted(1)
	p.step(2)
	m := decode[struct {
		Zones   []string
		Minutes [8][8]float64
	}](t, read(t, filepath.Join(p.dir, "matrix.json")))
	// Zone 1 borders the depot, and zone 5 is several miles away.
	if near, far := m.Minutes[0][1], m.Minutes[0][5]; len(m.Zones) != 8 || near < 3 || far < near+5 {
		t.Errorf("implausible matrix: %v", m)
	}
	for _, zone := range m.Zones {
		if n := strings.Count(route, "arrive "+zone+"\n"); n != 1 {
			t.Errorf("the route visits %s %d times", zone, n)
		}
	}

	// If every held-out trip takes 100 minutes, eight legs take 800, whatever the model predicts.
	heldOut := "pickup,dropoff,start,miles,minutes\n"
	for _, from := range m.Zones {
		for _, to := range m.Zones {
			heldOut += from + "," + to + ",2024-03-25 12:00,1,100\n"
		}
	}
	write(t, filepath.Join(p.dir, "slow.csv"), heldOut)
	p.expect("-compare slow.csv", 0, `(?s)^11 departures.*time +800\.0.*distance +800\.0`)
	write(t, filepath.Join(p.dir, "few.csv"), strings.ReplaceAll(heldOut, m.Zones[5], "Astoria"))
	p.expect("-compare few.csv", 1, "has no trip from")
	p.expect("-trips few.csv", 1, "no zone has 5 trips")
}

func TestCheckoutExample(t *testing.T) {
	tier.Guides.Require(t)
	t.Parallel()
	p := startShopProgram(t, "checkout", "Run it", "rounds: 20\n")
	// stores checks the outcomes of a customer's rows on the node.
	stores := func(customer, want string) {
		t.Helper()
		out, _, _ := run(p.dir, p.env(), "", choir, "data", "show", "--owner", customer, "-o", "json")
		type row struct {
			Values  struct{ Chargeback any }
			Waiting bool
		}
		got := ""
		for _, r := range decode[struct{ Tables []struct{ Rows []row } }](t, out).Tables[0].Rows {
			got += fmt.Sprintf("%v waiting=%t", r.Values.Chargeback, r.Waiting)
		}
		if got != want {
			t.Errorf("customer %s has the rows %q, want %q", customer, got, want)
		}
	}
	p.printsQuoted(0)
	const old = "order B1 2025-05-01T11:00:00Z ann T21 30"
	p.expect(old, 0, "B1 accepted")
	p.expect(old+"0", 1, "already exists")
	p.expect("order B2 2025-05-01T11:05:00Z bob T22 30", 0, "B2 accepted")
	p.expect("order B3 "+time.Now().Format(time.RFC3339)+" cem T23 30", 0, "B3 ")
	p.expect("order B4 2025-05-01T11:10:00Z ann T21 -1", 1, "400 Bad Request")
	p.expect("chargeback B4", 1, "load order")
	stores("ann", "<nil> waiting=true")

	// The restart empties the prediction cache. settle sends the chargeback that the node missed.
	p.up.kill()
	p.expect("chargeback B2", 1, "report order B2")
	p.serve()
	p.printsQuoted(1)
	stores("ann", "false waiting=false")
	stores("bob", "true waiting=false")
	stores("cem", "<nil> waiting=true")

	for range 2 { // retries change nothing
		p.expect("chargeback B1", 0, "true: final")
		p.expect("chargeback B3", 0, "true: waiting")
		p.expect(old, 0, "B1 accepted")
		p.expect("settle", 0, "^$")
	}
	stores("ann", "true waiting=false")
	stores("cem", "true waiting=true")

	// settle repeats an early chargeback once the delay has ended.
	almostDue := time.Now().Add(-7*24*time.Hour + 2*time.Second)
	p.expect("order B5 "+almostDue.Format(time.RFC3339)+" dan T24 30", 0, "B5 ")
	out, _ := p.call("chargeback B5")
	eventually(t, tier.Timeout, "B5 is settled", func() error {
		if strings.Contains(out, "B5 chargeback=true: final") {
			return nil
		}
		out, _ = p.call("settle")
		return fmt.Errorf("settle prints %q", out)
	})
	stores("dan", "true waiting=false")
}
