package partition

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/config/setting"
)

// Shards sorts the examples by label, cuts them into shards of equal size, and assigns the shards
// to nodes at random (McMahan et al. 2017, §3). Most nodes then have few labels. The field Each is
// the number of shards per node.
type Shards struct{ Each int }

// Divide implements Partitioner.
func (s Shards) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	maxN := len(x.Labels) / nodes
	if x.Classes < 2 {
		return nil, errNoLabels
	}
	if s.Each < 1 || s.Each > maxN {
		return nil, setting.At("shards",
			fmt.Errorf("%d shards per node is out of range; expected 1 to %d, the mean number of examples "+
				"per node",
				s.Each, maxN))
	}
	order := indexRange(len(x.Labels))
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(x.Labels[a], x.Labels[b]) })
	shards := splitEvenly(order, nodes*s.Each)
	rng.Shuffle(len(shards), func(i, j int) { shards[i], shards[j] = shards[j], shards[i] })
	parts := make([][]int32, nodes)
	for i, shard := range shards {
		parts[i/s.Each] = append(parts[i/s.Each], shard...)
	}
	return parts, nil
}
