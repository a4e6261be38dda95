//go:build linux

package live_test

import (
	"fmt"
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
