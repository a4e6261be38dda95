package state

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// Some sums of trees are the same in every round. If a node were missing once, the difference would
// be its own histogram. So in such a job each set of survivors that was charged is a fixed group:
// its members are summed with each other and nobody else, or not at all.

// fixedWith returns the fixed group that has one of the sorted nodes, nil if none has.
func (j *Job) fixedWith(nodes []string) []string {
	among := func(node string) bool { _, ok := slices.BinarySearch(nodes, node); return ok }
	for _, fixed := range j.Fixed {
		if slices.ContainsFunc(fixed, among) {
			return fixed
		}
	}
	return nil
}

// Whole reports whether sorted nodes may be summed: they are one of the job's fixed groups, or
// belong to none.
func (j *Job) Whole(nodes []string) bool {
	fixed := j.fixedWith(nodes)
	return fixed == nil || slices.Equal(fixed, nodes)
}

// fix adds a fixed group, if it is new. The job must be a copy that editJob returned.
func (j *Job) fix(nodes []string) {
	if j.fixedWith(nodes) == nil {
		j.Fixed = append(slices.Clip(j.Fixed), nodes)
	}
}

// Missing returns the members of fixed groups that are not present, sorted.
func (j *Job) Missing(present func(node string) bool) []string {
	return slices.Sorted(slices.Values(slices.DeleteFunc(slices.Concat(j.Fixed...), present)))
}

// drawWhole draws the cohort of a job with fixed groups from the sorted free nodes. It invites
// whole groups, in an order drawn from the seed, and then newcomers if they can form a group.
func (j *Job) drawWhole(spec *choirv1.JobSpec, seed uint64, free []string) ([]string, error) {
	isFree := func(node string) bool { _, ok := slices.BinarySearch(free, node); return ok }
	fixed, whole := map[string]bool{}, map[string][]string{} // whole: by first member
	var firsts, cohort []string
	for _, g := range j.Fixed {
		for _, node := range g {
			fixed[node] = true
		}
		if !slices.ContainsFunc(g, func(node string) bool { return !isFree(node) }) {
			firsts, whole[g[0]] = append(firsts, g[0]), g
		}
	}
	want := Invite(spec)
	for len(firsts) > 0 && len(cohort) < want {
		// as many groups as are needed if all are of the largest size
		drawn := fedavg.Cohort(seed, firsts, (want-len(cohort)-1)/secagg.MaxGroup+1)
		for _, first := range drawn {
			if len(cohort)+len(whole[first]) <= MaxMasked {
				cohort = append(cohort, whole[first]...)
			}
		}
		firsts = slices.DeleteFunc(firsts, func(n string) bool { return slices.Contains(drawn, n) })
	}
	newcomers := slices.DeleteFunc(slices.Clone(free), func(node string) bool { return fixed[node] })
	masks := j.Stated().Masks
	smallest := max(secagg.MinGroup, int(masks.HideAmong+masks.Colluders))
	if room := max(want-len(cohort), smallest); len(cohort) < want && len(newcomers) >= smallest &&
		len(cohort)+room <= MaxMasked {
		cohort = append(cohort, fedavg.Cohort(seed, newcomers, room)...)
	}
	if len(cohort) < int(spec.MinimumCohort) {
		missing := j.Missing(isFree)
		return nil, fmt.Errorf("%w: %d available in whole groups, the minimum cohort is %d; "+
			"fixed groups wait for %d of their nodes, first %s", ErrCohort, len(cohort),
			spec.MinimumCohort, len(missing), strings.Join(missing[:min(len(missing), 8)], ", "))
	}
	slices.Sort(cohort)
	return cohort, nil
}

// checkFixed refuses a snapshot's fixed groups that Apply could not have made.
func (j *Job) checkFixed() error {
	for i, g := range j.Fixed {
		if len(g) < secagg.MinGroup || len(g) > secagg.MaxGroup || !slices.IsSorted(g) {
			return fmt.Errorf("its fixed group %d is not a sorted list of a group's size", i+1)
		}
	}
	return nil
}
