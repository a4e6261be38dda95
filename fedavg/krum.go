package fedavg

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
)

// krum selects the single vector with the smallest sum of squared distances to its n-f-2 nearest
// neighbours (Blanchard et al. 2017, "Machine Learning with Adversaries: Byzantine Tolerant
// Gradient Descent", §4). Ties are broken by node name. Weights are ignored.
type krum struct {
	F int // number of Byzantine nodes to tolerate; requires n ≥ 2f+3
}

// Check implements Rule.
func (r krum) Check(updates int) error {
	return checkMinUpdates("krum", r.F, updates, twicePlusThree)
}

// Needs implements Rule.
func (krum) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r krum) Combine(c *Combination) error {
	k := newNeighbours(c.squaredDistances(), len(c.Vectors), r.F)
	c.mean([]int{k.best()})
	return nil
}

// multiKrum averages the vectors with the best Krum scores (Blanchard et al. 2017, §4,
// "Multi-Krum"). Weights are ignored.
type multiKrum struct {
	F      int // number of Byzantine nodes to tolerate; requires n ≥ 2f+3
	Select int // number of vectors to average, at most n-f; 0 means n-f
}

// Check implements Rule.
func (r multiKrum) Check(updates int) error {
	if err := checkMinUpdates("multi-krum", r.F, updates, twicePlusThree); err != nil {
		return err
	}
	if maxN := updates - r.F; r.Select > maxN {
		return setting.At("select",
			fmt.Errorf("multi-krum: select is %d; expected at most %d with %d updates",
				r.Select, maxN, updates))
	}
	return nil
}

// Needs implements Rule.
func (multiKrum) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r multiKrum) Combine(c *Combination) error {
	n := len(c.Vectors)
	k := newNeighbours(c.squaredDistances(), n, r.F)
	order := indices(n)
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(k.score(a), k.score(b)) })
	chosen := order[:cmp.Or(r.Select, n-r.F)]
	c.mean(chosen)
	return nil
}

// neighbours holds, for each vector of a round, the other vectors sorted by distance. Its methods
// skip removed vectors.
type neighbours struct {
	squared      []float64 // n×n matrix of squared distances
	nearest      [][]int   // for each vector, the indices of all other vectors, nearest first
	removed      []bool
	n, remaining int
	f            int
}

func newNeighbours(squared []float64, n, f int) *neighbours {
	k := &neighbours{squared: squared, removed: make([]bool, n), n: n, remaining: n, f: f}
	for i := range n {
		near := slices.DeleteFunc(indices(n), func(j int) bool { return j == i })
		slices.SortStableFunc(near,
			func(a, b int) int { return cmp.Compare(squared[i*n+a], squared[i*n+b]) })
		k.nearest = append(k.nearest, near)
	}
	return k
}

// score returns the Krum score of vector i: the sum of the squared distances to its m-f-2 nearest
// neighbours, where m is the number of vectors that have not been removed. It always uses at least
// one neighbour.
func (k *neighbours) score(i int) (sum float64) {
	count := max(k.remaining-k.f-2, 1)
	for _, j := range k.nearest[i] {
		if k.removed[j] {
			continue
		}
		sum += k.squared[i*k.n+j]
		if count--; count == 0 {
			break
		}
	}
	return sum
}

// best returns the index of the remaining vector with the lowest Krum score. In a tie, it returns
// the lowest index.
func (k *neighbours) best() int {
	best, minN := -1, 0.
	for i, removed := range k.removed {
		if removed {
			continue
		}
		if s := k.score(i); best < 0 || s < minN {
			best, minN = i, s
		}
	}
	return best
}

// remove excludes vector i from later scores and selections.
func (k *neighbours) remove(i int) {
	k.removed[i] = true
	k.remaining--
}

// indices returns the integers 0 to n-1.
func indices(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

// pick returns the vectors at the chosen indices.
func pick[T int32 | float32](vectors [][]T, chosen []int) [][]T {
	out := make([][]T, len(chosen))
	for i, at := range chosen {
		out[i] = vectors[at]
	}
	return out
}
