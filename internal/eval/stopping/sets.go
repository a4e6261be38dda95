package stopping

import (
	"math/big"

	"choir.example/model/task"
)

// SetLoss is a model's loss summed over the examples of one fixed set, a group of nodes whose
// masked evaluations are always aggregated together. Examples is at least 1.
type SetLoss struct{ Examples, Loss int64 }

// Compare is like Better, but allows for the two points having been evaluated by different fixed
// sets of nodes. There are three cases:
//
//   - If both points have the same sets, Better decides.
//   - If the best point has no sets, because it predates them, the latest point is considered
//     better. But if both have the same number of examples, Better decides.
//   - Otherwise Compare uses the loss on the sets that evaluated both points. If there are no such
//     sets, the comparable result is false.
func (r Rule) Compare(labelTask task.Task, latest, best Point) (better, comparable bool) {
	var gain big.Int
	common := 0
	for first, now := range latest.Sets {
		if then, ok := best.Sets[first]; ok {
			mean := big.NewInt(then.Loss/then.Examples - now.Loss/now.Examples)
			gain.Add(&gain, mean.Mul(mean, big.NewInt(now.Examples)))
			common++
		}
	}
	switch {
	case common == len(latest.Sets) && common == len(best.Sets):
		return r.Better(labelTask, latest, best), true
	case len(best.Sets) == 0:
		return latest.Examples != best.Examples || r.Better(labelTask, latest, best), true
	}
	return gain.Sign() > 0, common > 0
}
