package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// Some values that a node reports are the same in every round: statistics, counts, tree histograms
// and parts of evaluations. If a node missed one round, subtracting that round's sum from another
// would reveal the node's values. A masked job therefore divides its nodes into fixed sets. A sum
// of such values includes either all members of a set or none.
//
// This file handles the rounds that sum only such values. In these rounds, each secure aggregation
// group is one fixed set. A group of new nodes is recorded as a fixed set before its sum is
// revealed. See fixedsets.go for the other rounds.

// WholeIn returns the job's fixed sets if each secure aggregation group in the given round must be
// exactly one fixed set. Otherwise it returns nil.
func (j *Job) WholeIn(kind choirv1.RoundKind, round uint64) [][]string {
	if j == nil || !j.Declared().WholeGroups(kind, round) {
		return nil
	}
	return j.Fixed
}

// groupsAreSets reports whether each group of the round is a fixed set.
func (m maskedRules) groupsAreSets() bool { return m.r.Masks.Whole || m.j.Declared().FixedGroups }

// setsByNode maps each node to its fixed set. Nodes without a set have no entry.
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

// allow reports whether the nodes may be summed together: they must be exactly one fixed set, or
// none of them may belong to a set. It is equivalent to Job.Whole, but faster when many lists of
// nodes are checked.
func (s setsByNode) allow(nodes []string) bool {
	i := slices.IndexFunc(nodes, func(node string) bool { return s[node] != nil })
	return i < 0 || slices.Equal(s[nodes[i]], nodes)
}

// fixedSetOf returns the first fixed set that contains one of the nodes, or nil if there is none.
// nodes must be sorted.
func (j *Job) fixedSetOf(nodes []string) []string {
	among := func(node string) bool { _, ok := slices.BinarySearch(nodes, node); return ok }
	for _, fixed := range j.Fixed {
		if slices.ContainsFunc(fixed, among) {
			return fixed
		}
	}
	return nil
}

// Whole reports whether the nodes may be summed together: either they are exactly one of the job's
// fixed sets, or none of them belongs to a fixed set. nodes must be sorted.
func (j *Job) Whole(nodes []string) bool {
	fixed := j.fixedSetOf(nodes)
	return fixed == nil || slices.Equal(fixed, nodes)
}

// addFixedSet records the given nodes as one of the job's fixed sets, unless they already form one.
// `before` holds the sets that existed before the current Raft command. The method modifies j, so j
// must be a copy that editJob returned.
func (j *Job) addFixedSet(before setsByNode, nodes []string) {
	if before[nodes[0]] == nil {
		j.Fixed = append(slices.Clip(j.Fixed), nodes)
	}
}

// Missing returns the sorted names of the absent nodes in the job's fixed sets. The `present`
// callback reports whether a node is available.
func (j *Job) Missing(present func(node string) bool) []string {
	return slices.Sorted(slices.Values(slices.DeleteFunc(slices.Concat(j.Fixed...), present)))
}

// Successors returns the nodes that have taken over the rows of a member of a fixed set, but belong
// to no set themselves, as after a restore from a backup. The rows may have passed through other
// nodes on the way.
//
// These nodes may not participate until the job is regrouped. If they formed a new set, the same
// rows would appear in two different sums, and subtracting the sums could reveal individual values.
func (s *State) Successors(j *Job) map[string]bool {
	if j == nil || len(s.Ledger.Successions) == 0 {
		return nil
	}
	found := s.linkedBySuccession(slices.Concat(s.afterMoves(j.Fixed)...))
	for _, r := range s.Replacements {
		delete(found, r.From)
	}
	return found
}

// linkedBySuccession returns all other nodes that hold, or once held, the rows of one of the given
// nodes.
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

// drawWholeSets chooses the cohort of a job with fixed sets from the available nodes (`free`),
// which must be sorted. It first invites the sets whose members are all available, in a random
// order. It then invites nodes that belong to no set, if there are enough of them to form a new
// set.
func (j *Job) drawWholeSets(spec *choirv1.JobSpec, seed uint64, free []string) ([]string, error) {
	isFree := func(node string) bool { _, ok := slices.BinarySearch(free, node); return ok }
	// The map `fixed` marks every node that belongs to a fixed set. The map `whole` holds the sets
	// whose members are all available, keyed by the name of each set's first member.
	fixed, whole := map[string]bool{}, map[string][]string{}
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
		// Add randomly chosen fixed sets to the cohort. To avoid adding too many, assume that every
		// set has the maximum size. The loop repeats if the cohort is still too small.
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
		return nil, fmt.Errorf("%w: %d nodes are available in complete fixed sets, but the minimum "+
			"cohort is %d; the fixed sets are missing %d members, including %s", ErrCohort, len(cohort),
			spec.MinimumCohort, len(missing), strings.Join(missing[:min(len(missing), 8)], ", "))
	}
	slices.Sort(cohort)
	return cohort, nil
}

// checkFixedSets validates the fixed sets of a job that was loaded from a snapshot. It rejects
// values that Apply could never have produced.
func (j *Job) checkFixedSets() error {
	for _, s := range j.Best.Sets {
		if s.Examples < 1 {
			return errors.New("the best model's evaluation lists a fixed set with 0 examples; expected " +
				"at least 1")
		}
	}
	for i, g := range j.Fixed {
		if len(g) < secagg.MinGroup || len(g) > secagg.MaxGroup || !slices.IsSorted(g) {
			return fmt.Errorf("fixed set %d is not sorted or has an invalid size", i+1)
		}
	}
	return nil
}
