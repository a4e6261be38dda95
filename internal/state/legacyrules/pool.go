package legacyrules

import (
	"math/big"

	"choir.example/model/task"
)

// In a device job, each round is evaluated by other devices, on a few dozen rows. Such evaluations
// differ more by their rows than by their models. A rule with Pooled set therefore treats a pool of
// consecutive rounds as one round.

// poolRows is the number of validation rows that completes a pool.
const poolRows = 1000

// Pools returns the points that the rule compares. Without Pooled, these are the curve's own.
// Otherwise each holds the mean metrics of a complete pool, and the number of its last round.
func (r Rule) Pools(curve []Point) (pools []Point) {
	if !r.Pooled {
		return curve
	}
	from, pool := 0, Point{}
	for i, p := range curve {
		pool.Nodes, pool.Examples = pool.Nodes+p.Nodes, pool.Examples+p.Examples
		if pool.Examples < poolRows {
			continue
		}
		rounds := curve[from : i+1]
		pool.Round, pool.Loss = p.Round, meanOf(rounds, func(p Point) int64 { return p.Loss })
		pool.Values = []int64{meanOf(rounds, func(p Point) int64 { return p.Values[0] })}
		pools = append(pools, pool)
		from, pool = i+1, Point{}
	}
	return pools
}

func meanOf(points []Point, value func(Point) int64) int64 {
	if mean, ok := (metric{value: value}).mean(points); ok {
		return mean
	}
	return task.Unknown
}

// Latest returns the point to compare with the best one, after the curve has gained a round. It
// returns false if that round was not evaluated, or leaves its pool incomplete.
func (r Rule) Latest(curve []Point) (Point, bool) {
	pools := r.Pools(curve)
	if len(pools) == 0 {
		return Point{}, false
	}
	last := pools[len(pools)-1]
	return last, last.Examples > 0 && last.Round == curve[len(curve)-1].Round
}

// Replaces reports whether the best earlier model is released instead of the last one. Both were
// evaluated on the same n rows. With Pooled, its loss must be lower by the fraction 2/√n. That is
// two standard errors if the difference on one row is typically as large as the mean loss.
func (r Rule) Replaces(labelTask task.Task, best, last Point) bool {
	if !r.Pooled {
		return r.Better(labelTask, best, last)
	}
	root := new(big.Int).Sqrt(big.NewInt(max(best.Examples, 0))).Int64()
	return root > 0 && last.Loss-best.Loss > abs(last.Loss)/root*2
}
