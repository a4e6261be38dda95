package report

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/simulate"
)

// rowsOf lists the label, seeds and accuracy of each setup.
func rowsOf(r *Report) string {
	var rows []string
	for _, s := range r.Setups {
		rows = append(rows, fmt.Sprintf("%s: %s: %.2f", s.Label, s.Seeds(), s.Accuracy().Mean))
	}
	return strings.Join(rows, "; ")
}

func TestInputsTellSetupsApart(t *testing.T) {
	on := func(path, digest string, seed uint64, accuracy float64) Run {
		x := simulate.Experiment{Name: "x"}
		x.Data.Path = path
		r := run(x, seed, accuracy)
		if digest != "" {
			r.Result.Inputs = map[string]string{"data.path": strings.Repeat(digest, 64)}
		}
		return r
	}
	trained := func(dir, digest string, seed uint64, accuracy float64) Run {
		x := simulate.Experiment{Name: "x"}
		x.Trainer = simulate.TrainerSettings{Dir: dir, Command: []string{"python3", dir + "/t.py"}}
		r := run(x, seed, accuracy)
		r.Result.Inputs = map[string]string{"trainer.command.1": digest}
		r.Result.ModelDigest = fmt.Sprint(accuracy)
		return r
	}
	wrapped := func(seed uint64, command ...string) Run {
		r := trained("/a", "1", seed, 1)
		r.Experiment.Trainer.Command = command
		return r
	}
	newer, clipped := on("/a.csv", "1", 1, .5), on("/a.csv", "1", 1, .5)
	newer.Result.Version, clipped.Result.Saturated = "v2", 1
	for _, c := range []struct {
		a, b          Run
		want, warning string
	}{
		{on("/a.csv", "1", 0, 1), on("/d/b.csv", "1", 1, .5), "x: 0, 1: 0.75", ""},
		{on("/d/a.csv", "1", 0, 1), on("/d/b.csv", "2", 0, .5),
			"x path=a.csv: 0: 1.00; x path=b.csv: 0: 0.50", ""},
		{on("/d/a/r.csv", "1", 0, 1), on("/d/b/r.csv", "2", 1, .5),
			"x path=a/r.csv: 0: 1.00; x path=b/r.csv: 1: 0.50", ""},
		{on("/a.csv", "1", 0, 1), on("/a.csv", "2", 1, .5),
			"x path=a.csv@11111111: 0: 1.00; x path=a.csv@22222222: 1: 0.50", ""},
		{on("/a.csv", "", 0, 1), on("/b.csv", "", 1, .5),
			"x path=a.csv: 0: 1.00; x path=b.csv: 1: 0.50", "unverified inputs in 2 runs"},
		{on("/a.csv", "1", 0, 1), on("/a.csv", "", 1, .5),
			"x path=a.csv@11111111: 0: 1.00; x path=a.csv@unverified: 1: 0.50",
			"unverified inputs in 1 run"},
		{on("/a.csv", "1", 0, 1), newer, "x choir=unknown: 0: 1.00; x choir=v2: 1: 0.50",
			"versions of choir: unknown, v2"},
		{on("/a.csv", "1", 0, 1), clipped, "x: 0, 1: 0.75", "compression.range is too small"},
		{wrapped(0, "sh", "run.sh"), wrapped(1, "sh", "run.sh"), "x: 0, 1: 1.00",
			"Python source was not found"},
		// the command form that the warning suggests
		{wrapped(0, "run", "t.py"), wrapped(1, "run", "t.py"), "x: 0, 1: 1.00", ""},
		{trained("/a", "1", 0, 1), trained("/a", "2", 1, .5),
			`x command=t.py@1: 0: 1.00; x command=t.py@2: 1: 0.50`, ""},
		{trained("/a", "1", 0, 1), trained("/b", "1", 1, .5), "x: 0, 1: 0.75",
			"in 2 different directories"},
		{trained("/a", "1", 0, 1), trained("/b", "1", 0, .5),
			"x dir=/a: 0: 1.00; x dir=/b: 0: 0.50", ""},
	} {
		r := New([]Run{c.b, c.a})
		warnings := strings.Join(r.Warnings(), "\n")
		if got := rowsOf(r); got != c.want || !strings.Contains(warnings, c.warning) ||
			c.warning == "" && warnings != "" {
			t.Errorf("%s\n%s\nwant %s\n%s", got, warnings, c.want, c.warning)
		}
	}
}

// tuned is a custom strategy with an unexported pointer field.
type tuned struct {
	fedavg.Strategy
	radius *float64
}

// other has the same fields as tuned.
type other tuned

// looped is a custom strategy that points to itself.
type looped struct {
	fedavg.Strategy
	self    *looped
	weights map[string]int
	hook    func()
}

func TestOwnPartsTellSetupsApart(t *testing.T) {
	with := func(s fedavg.Strategy, seed uint64, accuracy float64) Run {
		return run(simulate.Experiment{Name: "x", Own: simulate.Own{Strategy: s}}, seed, accuracy)
	}
	r := New([]Run{with(nil, 0, .1), with(tuned{radius: new(.2)}, 0, .2),
		with(&tuned{radius: new(.2)}, 1, .4), with(tuned{radius: new(.5)}, 0, .5),
		with(other{radius: new(.5)}, 0, .6)})
	want := "x strategy=default: 0: 0.10; " +
		"x strategy=report.other{Strategy:nil,radius:0.5}: 0: 0.60; " +
		"x strategy=report.tuned{Strategy:nil,radius:0.2}: 0, 1: 0.30; " +
		"x strategy=report.tuned{Strategy:nil,radius:0.5}: 0: 0.50"
	if got := rowsOf(r); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}

	var runs []Run
	for seed, weight := range []int{1, 1, 2} {
		s := &looped{weights: map[string]int{"a": 1, "b": 2, "c": weight}, hook: func() {}}
		s.self = s
		runs = append(runs, with(s, uint64(seed), .5))
	}
	if r := New(runs); len(r.Setups) != 2 {
		t.Errorf("%s, want two setups", rowsOf(r))
	}

	x := builtin(t, "quick")
	x.Own.Strategy = tuned{}
	if published := New([]Run{run(x, 0, .5)}).Published(); published != nil {
		t.Errorf("an own strategy has published numbers: %v", published)
	}
}
