package simulate

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"

	"choir.example/internal/encoding/seeds"
)

// anyClass stands for the labels that are not classes, and for the classes that no node trains on.
const anyClass = -1

// holding is the number of one node's training examples of one class.
type holding struct{ node, examples int }

// apportion returns the node of each test example. It divides the examples of each class in
// proportion to the nodes' training examples of that class.
func (t *trial) apportion(labels []float32) []int {
	holdings := t.holdingsByClass()
	byClass := map[int32][]int{}
	rng := rand.New(rand.NewPCG(seeds.Derive("choir/test-division/v1", t.cfg.Seed, "", 0), 0))
	for _, i := range rng.Perm(len(labels)) {
		class := int32(labels[i])
		if holdings[class] == nil {
			class = anyClass
		}
		byClass[class] = append(byClass[class], i)
	}
	nodes := make([]int, len(labels))
	owed := make([]float64, len(t.parts))
	for _, class := range slices.Sorted(maps.Keys(byClass)) {
		examples := byClass[class]
		for k, node := range largestRemainders(len(examples), holdings[class], owed) {
			nodes[examples[k]] = node
		}
	}
	return nodes
}

// holdingsByClass counts the nodes' training examples. The entry for anyClass counts all of them.
func (t *trial) holdingsByClass() map[int32][]holding {
	train := t.data.Examples()
	holdings := map[int32][]holding{}
	for node, part := range t.parts {
		counts := map[int32]int{anyClass: len(part)}
		if train.Classes > 1 {
			for _, e := range part {
				counts[train.Labels[e]]++
			}
		}
		for class, n := range counts {
			holdings[class] = append(holdings[class], holding{node, n})
		}
	}
	return holdings
}

// largestRemainders returns the nodes of n examples. Each holder gets its share, rounded down or
// up. The remainders add up in owed, by node, so that the same nodes do not lose in every class.
func largestRemainders(n int, holders []holding, owed []float64) (nodes []int) {
	var total int64
	for _, h := range holders {
		total += int64(h.examples)
	}
	var roundedDown []int
	for _, h := range holders {
		share := int64(n) * int64(h.examples)
		nodes = append(nodes, slices.Repeat([]int{h.node}, int(share/total))...)
		if rest := share % total; rest > 0 {
			owed[h.node] += float64(rest) / float64(total)
			roundedDown = append(roundedDown, h.node)
		}
	}
	slices.SortStableFunc(roundedDown, func(a, b int) int { return cmp.Compare(owed[b], owed[a]) })
	for _, node := range roundedDown[:n-len(nodes)] {
		nodes = append(nodes, node)
		owed[node]--
	}
	return nodes
}
