package report

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"choir.example/simulate"
)

func TestResultsByNodeAreAveragedOverSeeds(t *testing.T) {
	var runs []Run
	for seed, worst := range []float64{.2, .4} {
		r := run(two(.1, 1), uint64(seed), .5)
		row := func(node, client string, accuracy float64) simulate.NodeResult {
			return simulate.NodeResult{Node: node, Client: client, Model: simulate.FederatedModel,
				TestExamples: 5, Metrics: map[string]float64{"accuracy": accuracy}}
		}
		r.Result.PerNode = &simulate.NodeResults{Examples: simulate.ClientExamples,
			Metric: "accuracy",
			Rows:   []simulate.NodeResult{row("n1", "007", 1), row("n2", "=<b>", worst)},
			Summaries: map[string]simulate.Spread{
				simulate.FederatedModel: {WorstTenth: worst,
					Variance: (1 - worst) * (1 - worst) / 4}}}
		runs = append(runs, r)
	}
	var nodes strings.Builder
	if err := New(runs).WriteNodes(&nodes); err != nil {
		t.Fatal(err)
	}
	checkContains(t, nodes.String(), "two,0,n1,007,federated,,5,1\n",
		"two,1,n2,'=<b>,federated,,5,0.4\n")
	checkContains(t, outputs(t, runs...),
		"| accuracy, variance over nodes | accuracy, worst tenth of nodes |",
		"| 0.1250 ± 0.0495 | 0.3000 ± 0.1414 |", ",nodes.accuracy.worst_tenth\n",
		"two: accuracy by node", ">n2 “=&lt;b&gt;”: 0.4")
}

// Node i of 20 has the value i. Only the first of two seeds has results by node.
func TestEvaluatorMetricsAreSummarisedWithoutADirection(t *testing.T) {
	n := &simulate.NodeResults{Examples: simulate.EvaluatorExamples, Metric: "loss",
		LowerIsBetter: true, EvaluatorMetrics: []string{"eval.dice"}}
	for i := range 20 {
		n.Rows = append(n.Rows, simulate.NodeResult{Node: fmt.Sprint("n", i), TestExamples: 5,
			Model: simulate.FederatedModel, Metrics: map[string]float64{"eval.dice": float64(i)}})
	}
	runs := []Run{run(two(.1, 1), 0, .5), run(two(.1, 1), 1, .5)}
	runs[0].Result.PerNode = n
	r := New(runs)
	for statistic, want := range map[string]float64{"mean": 9.5, "variance": 33.25,
		"lowest_tenth": .5, "highest_tenth": 18.5} {
		got := r.Setups[0].Other("nodes.eval.dice." + statistic).Mean
		if !(math.Abs(got-want) < 1e-9) {
			t.Errorf("%s is %v, want %v", statistic, got, want)
		}
	}
	var page strings.Builder
	if err := r.WritePage(&page); err != nil {
		t.Fatal(err)
	}
	checkContains(t, page.String(), "eval.dice by node", "from lowest to highest",
		">eval.dice (n=1)</td>", "n is their number", `lowest</td><td class="text">n0: `,
		`highest</td><td class="text">n19: `, "; n18: ")
	if strings.Contains(page.String(), "worst") {
		t.Error("the page guesses a direction")
	}
}
