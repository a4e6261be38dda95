package fedavg

import (
	"fmt"
	"math"
	"math/rand/v2"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
)

// Bucketing is a robust aggregation rule that groups the nodes' vectors into small random buckets,
// and passes the mean of each bucket to another rule. With non-IID data, these means vary less than
// the individual vectors. The other rule is therefore less likely to mistake honest nodes for
// Byzantine ones (Karimireddy et al. 2022, "Byzantine-Robust Learning on Heterogeneous Datasets via
// Bucketing", Algorithm 1). The means are unweighted, and are rounded to the quantisation grid with
// ties to even.
type Bucketing struct {
	Rule Rule
	F    int // number of Byzantine nodes to tolerate; 0 if unspecified
	Size int // vectors per bucket, at least 2; the last bucket may be smaller
}

// Check implements Rule.
func (r Bucketing) Check(updates int) error {
	if r.F > 0 && r.Size > updates/(2*r.F) {
		return setting.Errorf("bucket",
			" is %d, which is too large for f = %d and %d updates; expected at most %d, so that at most "+
				"half of the buckets can contain a Byzantine update", r.Size,
			r.F, updates, updates/(2*r.F))
	}
	if r.Size >= updates {
		return setting.Errorf("bucket",
			" is %d, which is too large for %d updates; expected at most %d, because the rule needs more "+
				"than one bucket",
			r.Size, updates,
			updates-1)
	}
	if err := r.Rule.Check((updates + r.Size - 1) / r.Size); err != nil {
		return fmt.Errorf("%d updates in buckets of %d: %w", updates, r.Size, err)
	}
	return nil
}

// Needs implements Rule.
func (r Bucketing) Needs() RuleNeeds { return r.Rule.Needs() }

// Combine implements Rule.
func (r Bucketing) Combine(c *Combination) error {
	rng := rand.New(rand.NewPCG(c.Seed, 0x6275636b657473))
	order := rng.Perm(len(c.Vectors))
	inner := *c
	inner.Vectors, inner.Weights, inner.unrounded = nil, nil, nil
	for len(order) > 0 {
		bucket := order[:min(r.Size, len(order))]
		order = order[len(bucket):]
		inner.Vectors = append(inner.Vectors, roundedMean(pick(c.Vectors, bucket)))
		inner.Weights = append(inner.Weights, 1)
		if c.unrounded != nil {
			mean := make([]float32, len(c.Out))
			for _, i := range bucket {
				kernel.Add(mean, mean, c.unrounded[i])
			}
			kernel.Scale(mean, 1/float32(len(bucket)))
			inner.unrounded = append(inner.unrounded, mean)
		}
	}
	return r.Rule.Combine(&inner)
}

// roundedMean returns the mean of the vectors, rounded to the grid.
func roundedMean(vectors [][]int32) []int32 {
	out, count := make([]int32, len(vectors[0])), float64(len(vectors))
	block := make([]int64, min(len(out), meanBlock))
	for at := 0; at < len(out); at += len(block) {
		sum := block[:min(len(block), len(out)-at)]
		clear(sum)
		for _, v := range vectors {
			kernel.AddScaled(sum, v[at:][:len(sum)], 1)
		}
		for i, s := range sum {
			out[at+i] = int32(math.RoundToEven(float64(s) / count))
		}
	}
	return out
}
