package simulatecmd

import (
	"regexp"
	"strings"
	"testing"

	"choir.example/simulate"
	"choir.example/simulate/report"
)

func TestResultsByNodeSayHowManySeedsHaveThem(t *testing.T) {
	var runs []report.Run
	for seed := range uint64(3) {
		runs = append(runs, report.Run{Result: &simulate.Result{Seed: seed, Rounds: 1,
			ModelDigest: "digest", Series: []simulate.Measurement{{Round: 1}}}})
	}
	n := &simulate.NodeResults{Metric: "accuracy", EvaluatorMetrics: []string{"dice"}}
	for node, v := range map[string]float64{"a": .25, "b": .75} {
		n.Rows = append(n.Rows, simulate.NodeResult{Node: node, Model: simulate.FederatedModel,
			Metrics: map[string]float64{"accuracy": 1, "dice": v}})
	}
	runs[2].Result.PerNode = n
	var out strings.Builder
	if err := printNodes(&out, report.New(runs)); err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`(?s)accuracy \(n=1\) .*LOWEST TENTH +HIGHEST TENTH\n` +
		`dice \(n=1\) +0.500 +0.06\d+ +0.250 +0.750\n`)
	if !want.MatchString(out.String()) {
		t.Error(out.String())
	}
}
