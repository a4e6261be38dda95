package simulate

import (
	"math"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/partition"
)

// The script reports the global variance as its loss.
func TestRunningStatisticsInBothFidelities(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 3}, "json", `
import choir
@choir.trainer
def train(model, rows, task):
    model["norm.running_var"][0] = .05
    return 100
choir.evaluator(lambda model, task: (100, 0, model["norm.running_var"][0]))
choir.serve({"a": [0], "norm.running_var": [1]})`)
	coded := withCodec(x)
	x.Strategy.Name, x.Compression = "fedadam", fedavg.Compression{Bits: 8, Range: .1}
	for _, f := range []Fidelity{Math, System} {
		for _, x := range []Experiment{x, coded} {
			got := resultOf(t, x, RunConfig{Workers: 1, Fidelity: f}).Final.Loss
			if math.Abs(got-.05) > 1e-5 {
				t.Errorf("%s, %+v: the variance is %v, want 0.05", f, x.Compression, got)
			}
		}
	}
}
