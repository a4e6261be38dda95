package jobspec

import (
	"cmp"
	"slices"

	"choir.example/internal/encoding/seeds"
)

// Sets holds the fixed sets of a masked job, which are used to sample its cohorts.
type Sets struct {
	Fixed [][]string // the sorted node names of each current fixed set
	// Former holds the fixed sets that the job had before an operator last ran choir job regroup.
	// Their members are sampled together, so that the same sets can be formed again.
	Former  [][]string
	MinSize int // number of nodes needed to form a new fixed set
}

// Sample selects a cohort from `free`, the sorted list of available nodes. The cohort may be
// slightly larger than the target size `want`, but never exceeds maxN.
//
// A fixed set whose members are all available is never split. Nodes that belong to no set are
// selected in groups large enough to form a new set. Each node has about the same probability of
// being selected.
//
// The algorithm must never change, because coordinators call Sample again when they replay their
// logs.
func (s Sets) Sample(seed uint64, free []string, want, maxN int) (cohort []string) {
	order := make(map[string]uint64, len(free))
	for _, node := range free {
		order[node] = seeds.Derive("choir/sets/v1", seed, node, 0)
	}
	lots := s.samplingUnits(free, order)
	slices.SortStableFunc(lots,
		func(a, b []string) int { return cmp.Compare(order[a[0]], order[b[0]]) })
	for _, lot := range lots {
		if len(cohort) < want && len(cohort)+len(lot) <= maxN {
			cohort = append(cohort, lot...)
		}
	}
	slices.Sort(cohort)
	return cohort
}

// samplingUnits partitions the available nodes (`free`) into groups. Sample selects either all
// nodes of a group or none of them. `order` maps each available node to a random number.
func (s Sets) samplingUnits(free []string, order map[string]uint64) (lots [][]string) {
	placed := map[string]bool{}
	unable := func(node string) bool { _, ok := order[node]; return !ok || placed[node] }
	for i, set := range slices.Concat(s.Fixed, s.Former) {
		whole := !slices.ContainsFunc(set, unable)
		if !whole && i >= len(s.Fixed) {
			continue
		}
		if whole {
			lots = append(lots, set)
		}
		for _, node := range set {
			if !whole && !unable(node) {
				lots = append(lots, []string{node})
			}
			placed[node] = true
		}
	}
	newcomers := slices.DeleteFunc(slices.Clone(free), unable)
	// Shuffle the nodes that belong to no fixed set, by sorting them by a random number per node.
	// Sample uses the same random numbers to pick groups. Compare only their low 32 bits here, so
	// that the two orders are independent.
	slices.SortStableFunc(newcomers,
		func(a, b string) int { return cmp.Compare(uint32(order[a]), uint32(order[b])) })
	return slices.AppendSeq(lots, slices.Chunk(newcomers, s.MinSize))
}
