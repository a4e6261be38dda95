package stopping

import (
	"math/big"

	"choir.example/model/task"
)

// SetLoss is the loss of a model, summed over the examples of a fixed set. It has at least one.
type SetLoss struct{ Examples, Loss int64 }

// Compare is Better for points of different rounds, which other sets may have evaluated. The loss
// on the sets that evaluated both then decides; without any, the models are not comparable. A best
// point from before the present sets gives way, unless it has as many examples.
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
