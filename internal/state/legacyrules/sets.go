package legacyrules

import (
	"math/big"

	"choir.example/model/task"
)

// Compare reports whether the latest evaluation is better than the best one so far. Unlike
// [Rule.Better], it handles masked jobs, in which different fixed sets of nodes may have
// contributed to the two evaluations. There are three cases:
//
//   - If the same sets contributed to both evaluations, Compare calls Rule.Better.
//   - If the best evaluation was made before the sets were formed, Compare calls Rule.Better only
//     if both have the same number of examples. If they do not, the latest evaluation counts as
//     better.
//   - Otherwise it compares the losses of the sets that contributed to both. If there are no such
//     sets, or a loss is unknown, the second result is false.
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
	case latest.Loss == task.Unknown || best.Loss == task.Unknown:
		return false, false
	}
	return gain.Sign() > 0, common > 0
}
