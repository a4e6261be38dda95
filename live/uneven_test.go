//go:build linux

package live_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// unevenMatrices trains over a million parameters. Two matrices approach a target whose rows differ
// a millionfold, one from zeros and one from random numbers. Training fails if either arrives with
// an error in its small rows.
const unevenMatrices = `import choir, numpy as np
random = np.random.default_rng
SCALES = random(0).permutation(np.geomspace(1e-6, 1, 300))[:, None]
TARGET = (random(1).uniform(1, 2, (300, 100)) * SCALES).astype("f4")

@choir.trainer
def train(model, rows, task):
    if task.round > 1:
        np.testing.assert_allclose(model["zeros"], TARGET, rtol=1e-5)
    if task.round > 2:
        np.testing.assert_allclose(model["random"], TARGET, rtol=1e-3)
    model["zeros"][:] = TARGET
    model["random"][:] = TARGET
    model["even"] += random(task.seed).normal(0, 0.01, (1000, 1000)).astype("f4")
    return 10

@choir.evaluator
def evaluate(model, task):
    return 10, None, 1.0

def even(*shape):
    return random(2).normal(size=shape).astype("f4")

choir.serve({"zeros": np.zeros((300, 100), "f4"), "random": even(300, 100), "even": even(1000, 1000)})
`

func TestUnevenMatricesOfALargeModelAreExact(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	s, _ := withTrainer(t, 1, 3, "numpy", unevenMatrices)
	for _, updates := range []string{"plain", "masked"} {
		s.submitText(updates,
			fmt.Sprintf("%srounds: 4\nmax_attempts: 1\nprivacy: {updates: %s}\n", external, updates))
		s.prints("job watch "+updates, "release 1")
	}
}

// longVector is a linear model that starts from zeros. Its weights differ a thousandfold, and its
// metric's name says whether the small ones have arrived intact.
const longVector = `import choir, numpy as np
TARGET = np.resize(np.geomspace(1e-3, 1, 100), 1 << 20).astype("f4")

@choir.trainer
def train(model, rows, task):
    steps = model["w"] / TARGET
    verdict = "right" if np.ptp(steps) < 0.01 else "wrong"
    task.metrics[f"{verdict}_in_round_{task.round}"] = 1
    model["w"] += TARGET
    return 10

@choir.predictor
def predict(model, x):
    return [0.0 for _ in x]

choir.serve({"w": np.zeros(1 << 20, "f4")})
`

func TestALinearModelStaysUncompressedAfterAJobUpdate(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	s, _ := withTrainer(t, 1, 1, "numpy", longVector)
	s.generate("n1", 1, 500)
	const job = external + "schema: shop.yaml\nminimum_cohort: 1\nmax_attempts: 1\nevery: 24h\n"
	s.submitText("linear", job+"rounds: 1\n")
	s.serves("n1", "linear", 1)
	write(t, s.path("linear.job.yaml"), "name: linear\n"+plainUnlessSet(job+"rounds: 2\n"))
	s.choir("job", "update", "linear", "linear.job.yaml")
	s.choir("job", "continue", "linear")
	// Round 2 evaluated the first run, so round 4 starts from the result of the first new plan.
	show := []string{"job", "show", "linear", "--rounds", "-o", "json"}
	s.until(tier.Timeout, "_in_round_4", show...)
	if rounds := s.choir(show...); strings.Contains(rounds, "wrong_in_round") {
		t.Errorf("the trainer got a damaged model:\n%s", rounds)
	}
}
