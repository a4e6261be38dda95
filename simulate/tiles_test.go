package simulate

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
)

// unlikeScales is a trainer that sets a small tensor to values of very different sizes, and adds
// noise to a large one. Its evaluator returns the greatest relative error in the small tensor as
// the loss. The tensors' names say nothing.
const unlikeScales = `import choir, random
TARGET = [3e10, -8e-5, 1e-12, 250.0, 0.0]
first = random.Random(0)

@choir.trainer
def train(model, rows, task):
    noise = random.Random(task.seed)
    for i, value in enumerate(TARGET):
        model["0"][i] = value
    for i in range(0, len(model["1"]), 7):
        model["1"][i] += noise.gauss(0, 0.01)
    return 10 + task.node_settings["partition-id"]

@choir.evaluator
def evaluate(model, task):
    errors = [abs(got - want) / (abs(want) or 1e-9) for got, want in zip(model["0"], TARGET)]
    return 1, None, min(max(errors), 1)

choir.serve({"0": [1, 0, 1e-6, 0, 1], "1": [first.gauss(0, 1) for _ in range(140_000)]})`

// A trainer's small tensor keeps its digits beside a large one that is compressed. Real nodes and
// coordinators compute the same models.
func TestATrainersScalesSurviveEveryEncoding(t *testing.T) {
	tier.Programs.Require(t)
	x := Experiment{Name: t.Name(), Rounds: 3}
	x.Data.Name = "trainer"
	x.Partition.Nodes = 3
	x = withTrainer(t, x, "json", unlikeScales)
	for _, updates := range []string{"plain", "masked"} {
		x.Privacy.Updates = updates
		sent := map[string]int64{}
		for _, codec := range []string{"none", fedavg.CodecAdaptive} {
			x.Compression.Codec = codec
			r := resultOf(t, x, RunConfig{Workers: 1})
			sent[codec] = r.BytesUp
			// Masks add noise of one spacing to a value.
			if loss := float64(r.Final.Loss); !(loss < 1e-5) || len(r.Skipped) > 0 {
				t.Errorf("%s, codec %s: the error is %v, and rounds %v were skipped", updates, codec, loss,
					r.Skipped)
			}
		}
		if sent[fedavg.CodecAdaptive] > sent["none"]*2/3 {
			t.Errorf("%s: bytes sent: %v", updates, sent)
		}
		sameModels(t, x, RunConfig{Workers: 1})
	}
}
