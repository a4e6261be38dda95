package report

import (
	"errors"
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
	mine.Strategy.Command, mine.Strategy.Dir = []string{"/bin/python3", "/a/my_r&d.py"}, "/a"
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
	checkContains(t, markdown, `| strategy | seeds | personal accuracy | accuracy | loss | server.gap |
|---|--:|--:|--:|--:|--:|
| fedavg | 3 (1 diverged) | – | 0.6000 ± 0.1000 | 0.4000 ± 0.1000 | – |
| fedper | 1 | 0.9000 | 0.2000 | 0.8000 | – |
| my_r\&d.py | 2 | – | 0.8000 ± 0.0000 | 0.2000 ± 0.0000 | -1.00e-08 (n=1) |
`)
	checkContains(t, latex, "{lrrrrr}\n\\toprule\n", `my\_r\&d.py & 2 & -- & 0.8000 $\pm$ 0.0000 &`,
		`$-$1.00$\times10^{-8}$ (n=1) \\`)
	markdown, _, _ = compared().Tables("loss", "accuracy")
	checkContains(t, markdown, "| seeds | loss | accuracy |\n")
	if _, _, err := compared().Tables("los"); err == nil {
		t.Error("an unknown metric was accepted")
	}
}

func TestTableShowsADigestOnlyAsTheOnlyDifference(t *testing.T) {
	for epochs, want := range map[int]bool{1: true, 2: false} {
		a, b := run(two(.1, 1), 0, .5), run(two(.1, epochs), 0, .5)
		a.Result.Inputs = map[string]string{"data.path": "aaaaaaaaaa"}
		b.Result.Inputs = map[string]string{"data.path": "bbbbbbbbbb"}
		markdown, _, _ := New([]Run{a, b}).Tables()
		if strings.Contains(markdown, "@aaaaaaaa") != want {
			t.Errorf("%d epochs:\n%s", epochs, markdown)
		}
	}
}

func TestMetricsAndWarningsReachPageAndCSV(t *testing.T) {
	r := compared()
	var page, results, rounds strings.Builder
	err := errors.Join(r.WritePage(&page), r.WriteCSV(&results), r.WriteRounds(&rounds))
	if err != nil {
		t.Fatal(err)
	}
	checkContains(t, page.String(), "<th>personal accuracy</th>", "<th>server.gap</th>",
		"two: personal accuracy", "two: server.gap", "=odd (seed 0) (round 2)",
		"best setup: two strategy=fedper")
	for _, table := range []string{results.String(), rounds.String()} {
		checkContains(t, table, ",warnings,personal.accuracy,server.gap\n", ",0.9,\n", ",'=odd,,-1e-08\n")
	}
	if !slices.ContainsFunc(r.Figures(), func(f Figure) bool { return f.File == "two-server-gap" }) {
		t.Error("the strategy's metric has no figure")
	}
	checkContains(t, roundRanges([]int{7, 1, 2, 3, 2, 9, 10}), "rounds 1–3, 7, 9–10")
}
