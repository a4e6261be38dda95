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

// unscaledMatrix is a trainer that halves the distance from a matrix of zeros to one whose rows
// differ a billionfold. Its evaluator returns the greatest relative error of that halving. Another
// matrix of zeros turns out to be even.
const unscaledMatrix = `import choir, numpy as np
random = np.random.default_rng
TARGET = random(0).uniform(1, 2, (300, 300)) * np.geomspace(1e-5, 1e4, 300)[random(1).permutation(300), None]

@choir.trainer
def train(model, rows, task):
    model["0"] += ((TARGET - model["0"]) / 2).astype("f4")
    for name in "123":
        model[name] += random([task.seed, int(name)]).normal(0, 0.01, model[name].shape).astype("f4")
    return 10

@choir.evaluator
def evaluate(model, task):
    shares = model["0"] / TARGET
    return 1, None, min(float(np.ptp(shares)), 1)

even = {name: random(2).normal(size=(64, 64)).astype("f4") for name in "23"}
choir.serve({"0": np.zeros((300, 300), "f4"), "1": np.zeros((400, 400), "f4"), **even})`

func TestAMatrixOnUnscaledFeaturesSurvivesInADeepModel(t *testing.T) {
	tier.Python.Require(t)
	x := Experiment{Name: t.Name(), Rounds: 4}
	x.Data.Name = "trainer"
	x.Partition.Nodes = 3
	x.Compression.Codec = fedavg.CodecAdaptive
	x = withTrainer(t, x, "numpy", unscaledMatrix)
	for _, updates := range []string{"plain", "masked"} {
		x.Privacy.Updates = updates
		r := resultOf(t, x, RunConfig{Workers: 1})
		if loss := float64(r.Final.Loss); !(loss < 1e-5) || len(r.Skipped) > 0 {
			t.Errorf("%s: the error is %v, and rounds %v were skipped", updates, loss, r.Skipped)
		}
		if first, last := r.Series[0].BytesUp, r.BytesUp-r.Series[2].BytesUp; last > first*3/5 {
			t.Errorf("%s: the first round sends %d bytes, and the last %d", updates, first, last)
		}
		sameModels(t, x, RunConfig{Workers: 1})
	}
}
