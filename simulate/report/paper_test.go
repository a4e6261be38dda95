package report

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/simulate"
)

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from\n%s", part, text)
		}
	}
}

// compared returns a report on an external strategy and two built-in ones.
func compared() *Report {
	avg, per, mine := two(.1, 1), two(.1, 1), two(.1, 1)
	avg.Strategy.Name, per.Strategy.Name, mine.Strategy.Name = "fedavg", "fedper", "external"
	mine.Strategy.Command, mine.Strategy.Dir = []string{"/bin/python3", "my_r&d.py"}, "/a"
	runs := []Run{run(avg, 0, .5), run(avg, 1, .6), run(avg, 2, .7), run(avg, 3, .1),
		run(per, 0, .2), run(mine, 0, .1, .8), run(mine, 1, .1, .8)}
	runs[3].Result.Diverged = "round 2: diverged"
	for i, d := range []simulate.RoundDetails{
		{Round: 1, Metrics: map[string]float64{personalAccuracy: .9}},
		{Round: 2, Metrics: map[string]float64{"server.gap": -1e-8}, Warnings: []string{"=odd"}},
	} {
		runs[4+i].Result.Details, runs[4+i].Points[i].Details = []simulate.RoundDetails{d}, &d
	}
	return New(runs)
}

// The sample standard deviation of 0.5, 0.6 and 0.7 is 0.1.
func TestTablesForAPaper(t *testing.T) {
	markdown, latex, err := compared().Tables()
	if err != nil {
		t.Fatal(err)
	}
	checkContains(t, markdown,
		`| strategy | seeds | personal accuracy | accuracy | loss | best accuracy | server.gap |
|---|--:|--:|--:|--:|--:|--:|
| fedavg | 3 (1 diverged) | – | 0.6000 ± 0.1000 | 0.4000 ± 0.1000 | 0.6000 ± 0.1000 | – |
| fedper | 1 | 0.9000 | 0.2000 | 0.8000 | 0.2000 | – |
| my_r\&d.py | 2 | – | 0.8000 ± 0.0000 | 0.2000 ± 0.0000 | 0.8000 ± 0.0000 | -1.00e-08 (n=1) |
`)
	checkContains(t, latex, "{lrrrrrr}\n\\toprule\n",
		`my\_r\&d.py & 2 & -- & 0.8000 $\pm$ 0.0000 &`,
		`$-$1.00$\times10^{-8}$ (n=1) \\`)
	markdown, _, _ = compared().Tables("loss", "accuracy")
	checkContains(t, markdown, "| seeds | loss | accuracy |\n")
	if _, _, err := compared().Tables("los"); err == nil {
		t.Error("an unknown metric was accepted")
	}
}

// outputs returns the Markdown table, the CSV files and the page as one text.
func outputs(t *testing.T, runs ...Run) string {
	t.Helper()
	var b strings.Builder
	r := New(runs)
	markdown, _, err := r.Tables()
	if err := errors.Join(err, r.WriteCSV(&b), r.WriteRounds(&b), r.WritePage(&b)); err != nil {
		t.Fatal(err)
	}
	return markdown + b.String()
}

func TestTableShowsDifferentCodeAndData(t *testing.T) {
	var runs []Run
	for i, digest := range []string{"a", "b"} {
		r := run(two(.1, i+1), 0, .5)
		r.Experiment.Strategy.Name, r.Experiment.Data.Path = "external", "/d/x.npz"
		r.Experiment.Strategy.Command = []string{"python3", "/d/n.py"}
		r.Result.Inputs = map[string]string{"strategy.command.1": digest, "data.path": digest}
		r.Result.CodeChanged = i == 1
		runs = append(runs, r)
	}
	checkContains(t, outputs(t, runs...), "| n.py@a | x.npz@a | 1 |", "versions of n.py.",
		"versions of x.npz.", "changed during two strategy=n.py@b path=x.npz@b epochs=2, seed 0.")
	runs[1].Experiment.Strategy.Command[0] = "pypy"
	checkContains(t, outputs(t, runs...), "| pypy n.py@b |")
}

func TestZeroIsShownUnlessItSelectsADefault(t *testing.T) {
	x := two(.1, 2)
	x.Fleet.Dropout = .9
	checkContains(t, outputs(t, run(x, 0, .5), run(two(.1, 0), 0, .5)), "--:|\n| 0 | default | 1 |",
		"two dropout=0 epochs=default,0,0,,1,", "digest0,,,0,,")
	x.Privacy.Epsilon, x.Architecture.Depth = 8, 3
	checkContains(t, outputs(t, run(x, 0, .5), run(two(.1, 2), 0, .5)),
		"epsilon=default", "depth=default")
}

func TestRunsOfDifferentLength(t *testing.T) {
	x := two(.1, 1)
	x.Evaluation.Average, x.Evaluation.RoundsTo = 5, []float64{.8, .99}
	a, b := run(x, 0, .8), run(x, 1, .1, .2)
	a.Result.RoundsTo = map[string]int{"0.80": 1}
	checkContains(t, outputs(t, a, b), "1–2 seeds", "from 1 to 2 rounds", "measured in its last 5",
		",rounds_to.0.8,rounds_to.0.99\n", "| 1.0000 (n=1) | – |")
}

func TestHeldOutAccuracyDoesNotCompeteWithTestAccuracy(t *testing.T) {
	a, b := run(two(.1, 1), 0, .5), run(two(.1, 2), 0, .4)
	b.Experiment.Evaluation.Personal.Holdout = .2
	b.Result.Personal = &simulate.Personal{Own: simulate.Spread{Mean: .9}}
	r := New([]Run{a, b})
	if cell := r.Crosses()[0].Cells[1][1]; r.Best() != nil || cell.Mean != .4 {
		t.Errorf("the best setup is %v, and the heat map has %+v", r.Best(), cell)
	}
}

func TestRegressionRoundsHaveNoAccuracy(t *testing.T) {
	r := run(two(.1, 1), 0, .25)
	r.Result.Figures = map[string]float64{"rmse": 2}
	checkContains(t, outputs(t, r), "\ntwo,0,1,,0.75,")
}

func TestLongListsOfMetricsAreCompleteOnlyInCSV(t *testing.T) {
	r, metrics := run(two(.1, 1), 0, .5), map[string]float64{"server.max_w": 1}
	for i := range 1000 {
		metrics[fmt.Sprint("server.a.", i)] = 1
	}
	r.Result.Details = []simulate.RoundDetails{{Round: 1, Metrics: metrics}}
	text := outputs(t, r)
	checkContains(t, text, ",server.a.999,", "| server.max_w |", "24 of the 1005 metrics")
	if n := strings.Count(text, "server.a.999"); n != 1 {
		t.Errorf("the last item appears %d times", n)
	}
	checkContains(t, meanAndDeviation([]float64{1e-8, 1e-8})+"|", "1.00e-08 ± 0|")
}

func TestMetricsAndWarningsReachPageAndCSV(t *testing.T) {
	r := compared()
	var page, results, rounds strings.Builder
	err := errors.Join(r.WritePage(&page), r.WriteCSV(&results), r.WriteRounds(&rounds))
	if err != nil {
		t.Fatal(err)
	}
	checkContains(t, page.String(), "<th>personal accuracy</th>", "<th>server.gap</th>",
		"two: server.gap", "=odd (seed 0) (round 2)",
		"best setup: two strategy=fedper")
	checkContains(t, results.String(),
		",warnings,personal.accuracy,best.accuracy,best.round,server.gap\n", ",0.9,0.2,1,\n",
		",'=odd,,0.8,2,-1e-08\n")
	checkContains(t, rounds.String(), ",warnings,personal.accuracy,server.gap\n", ",0.9,\n",
		",'=odd,,-1e-08\n")
	if !slices.ContainsFunc(r.Figures(), func(f Figure) bool { return f.File == "two-server-gap" }) {
		t.Error("the strategy's metric has no figure")
	}
	checkContains(t, roundRanges([]int{7, 1, 2, 3, 2, 9, 10}), "rounds 1–3, 7, 9–10")
}

func TestFinalMetricsAndNotesReachTheirRounds(t *testing.T) {
	r := run(two(.1, 1), 0, .5, .4)
	r.Result.Notes, r.Result.ReleasedRound = []string{"late"}, 1
	r.Result.Figures = map[string]float64{"accuracy": .5, "f1": .25}
	checkContains(t, outputs(t, r), ",0,,0.25\n", ",0,late,\n", "evaluation.every: 1")
	if r.Points[0].Details != nil || r.Points[1].Details != nil {
		t.Error("the run's points were modified")
	}
}
