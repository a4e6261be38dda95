package jobspec

import (
	"cmp"
	"slices"

	"choir.example/internal/encoding/seeds"
)

// Sets are the fixed sets of a masked job, for drawing its cohorts.
type Sets struct {
	Fixed   [][]string // the members of each, sorted
	Former  [][]string // before a regrouping; they form again if they can
	MinSize int        // size of a new one
}

// Sample draws want of the sorted free nodes, or a few more, but not more than maxN. It parts no
// set whose members are all free, and newcomers come in lots that can form one. Each node has about
// the same chance. Coordinators replay it from their logs, so its result must never change.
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

// samplingUnits divides the free nodes into those that are drawn together. order has a random
// number for each.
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
	slices.SortStableFunc(newcomers, // by the low bits, as the high ones order the lots
		func(a, b string) int { return cmp.Compare(uint32(order[a]), uint32(order[b])) })
	return slices.AppendSeq(lots, slices.Chunk(newcomers, s.MinSize))
}
