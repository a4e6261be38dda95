package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// Statistics, counts, the histograms of trees and parts of evaluations are the same in every round.
// If a node were missing once, the difference would be its own. So a masked job has fixed sets: the
// figures of their members are summed with each other and nobody else, or not at all. In a round of
// figures alone each group is such a set, which the charge fixes. For the others see fixedsets.go.

// WholeIn returns the fixed sets that take part in a round only whole.
func (j *Job) WholeIn(kind choirv1.RoundKind, round uint64) [][]string {
	if j == nil || !j.Declared().WholeGroups(kind, round) {
		return nil
	}
	return j.Fixed
}

// groupsAreSets reports whether each group of the round is a fixed set.
func (m maskedRules) groupsAreSets() bool { return m.r.Masks.Whole || m.j.Declared().FixedGroups }

// setsByNode has the fixed set of each node that is in one.
type setsByNode map[string][]string

func (j *Job) setsByNode() setsByNode {
	sets := setsByNode{}
	for _, set := range j.Fixed {
		for _, node := range set {
			sets[node] = set
		}
	}
	return sets
}

// allow is Job.Whole for commands that ask about many sets.
func (s setsByNode) allow(nodes []string) bool {
	i := slices.IndexFunc(nodes, func(node string) bool { return s[node] != nil })
	return i < 0 || slices.Equal(s[nodes[i]], nodes)
}

// fixedSetOf returns the fixed group that has one of the sorted nodes, nil if none has.
func (j *Job) fixedSetOf(nodes []string) []string {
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
	fixed := j.fixedSetOf(nodes)
	return fixed == nil || slices.Equal(fixed, nodes)
}

// addFixedSet adds a set, unless it was there before the command. The job must be a copy that
// editJob returned.
func (j *Job) addFixedSet(before setsByNode, nodes []string) {
	if before[nodes[0]] == nil {
		j.Fixed = append(slices.Clip(j.Fixed), nodes)
	}
}

// Missing returns the members of fixed groups that are not present, sorted.
func (j *Job) Missing(present func(node string) bool) []string {
	return slices.Sorted(slices.Values(slices.DeleteFunc(slices.Concat(j.Fixed...), present)))
}

// Successors returns the nodes without a set that have the rows of a set's member, by any chain of
// successions. A set of theirs could be subtracted from that one, so they wait for a regrouping.
func (s *State) Successors(j *Job) map[string]bool {
	if j == nil || len(s.Ledger.Successions) == 0 {
		return nil
	}
	return s.linkedBySuccession(slices.Concat(j.Fixed...))
}

// linkedBySuccession returns the other nodes that have, or had, the rows of one of these nodes.
func (s *State) linkedBySuccession(nodes []string) map[string]bool {
	linked := map[string][]string{}
	for _, x := range s.Ledger.Successions {
		linked[x.From], linked[x.Node] = append(linked[x.From], x.Node), append(linked[x.Node], x.From)
	}
	given, found, queue := map[string]bool{}, map[string]bool{}, slices.Clone(nodes)
	for _, node := range nodes {
		given[node] = true
	}
	for i := 0; i < len(queue); i++ {
		for _, node := range linked[queue[i]] {
			if !given[node] && !found[node] {
				found[node], queue = true, append(queue, node)
			}
		}
	}
	return found
}

// drawWholeSets draws the cohort of a job with fixed groups from the sorted free nodes. It invites
// whole groups, in an order drawn from the seed, and then newcomers if they can form a group.
func (j *Job) drawWholeSets(spec *choirv1.JobSpec, seed uint64, free []string) ([]string, error) {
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
	smallest := j.SmallestSet()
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

// checkFixedSets refuses a snapshot's fixed groups that Apply could not have made.
func (j *Job) checkFixedSets() error {
	for _, s := range j.Best.Sets {
		if s.Examples < 1 {
			return errors.New("its best model has a set without examples")
		}
	}
	for i, g := range j.Fixed {
		if len(g) < secagg.MinGroup || len(g) > secagg.MaxGroup || !slices.IsSorted(g) {
			return fmt.Errorf("its fixed group %d is not a sorted list of a group's size", i+1)
		}
	}
	return nil
}
