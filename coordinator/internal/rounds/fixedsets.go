package rounds

import (
	"maps"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A masked job sums its evaluations and statistics over fixed sets of nodes. Package state enforces
// the rules for these sets, and the leader forms them.

// beginsSets reports whether a masked job's next round, with the given number of available nodes,
// is the job's first to use fixed sets.
func beginsSets(j *state.Job, available int) bool {
	return j.Declared().NeedsSets() && j.Grouping == 0 && available >= j.SmallestSet()
}

// nextWholeSets returns the job's fixed sets if its next round requires complete sets, and nil
// otherwise. In such a round, a set participates with all of its members or not at all.
func nextWholeSets(j *state.Job) [][]string {
	if len(j.Fixed) == 0 {
		return nil
	}
	key, kind, _ := j.Next(j.MustSpec())
	return j.WholeIn(kind, key.GetRound())
}

// barredSuccessors returns the nodes that cannot be invited because they have taken over the rows
// of a node in a fixed set. Those rows would otherwise appear in two sums, and subtracting the sums
// could reveal individual values. It returns nil unless the job's next round requires complete
// fixed sets.
func barredSuccessors(s *state.State, j *state.Job) map[string]bool {
	if len(nextWholeSets(j)) == 0 {
		return nil
	}
	return s.Successors(j)
}

// formGroups assigns nodes to masking groups and fixed sets, once the nodes have sent their public
// keys. It can also form the next round's groups in advance. For that, both rounds must be of the
// same kind, for example both training rounds.
func (m maskedAggregation) formGroups(work [32]byte, nodes []*secagg.Announcement) (k fixedKeys) {
	s := m.Replica.State()
	j, terms, own := s.Jobs[m.job], updatecodec.Terms(m.declared.Masks), m.initial.Masks
	if own.Grouping == 0 {
		k.roster, k.leftOut = secagg.Arrange(m.job, work, terms, nodes, m.fixedSets())
		return k
	}
	sets := secagg.Sets{Whole: own.Whole, Barred: s.Successors(j), Plain: s.PlainReporters(j),
		Local: s.LocalAmongOthers()}
	if j != nil {
		sets.Fixed, sets.Former = j.Fixed, j.Former
	}
	k.roster, k.sets, k.leftOut = sets.Arrange(m.job, work, terms, nodes)
	if without := m.withoutValidationRows(k.roster); len(without) > 0 {
		isWithout := func(n *secagg.Announcement) bool { return without[n.Name] }
		k.roster, k.sets, k.leftOut = sets.Arrange(m.job, work, terms,
			slices.DeleteFunc(slices.Clone(nodes), isWithout))
		for _, name := range slices.Sorted(maps.Keys(without)) {
			k.leftOut = append(k.leftOut, secagg.LeftOut{Name: name, Reason: "it has no validation rows"})
		}
	}
	m.setup.dropOmittedSets(&k)
	m.reports.edit(m.job, func(r *stepReport) {
		r.validates = map[string]bool{}
		for _, n := range nodes {
			r.validates[n.Name] = n.Validates || m.declared.Differences && n.Evaluated
		}
	})
	return k
}

// evaluates reports whether enough nodes have sent their public keys for a masked round to produce
// an evaluation.
//
// A fixed set contributes an evaluation only if it is complete, which means that all of its members
// participate. Most sets could still be incomplete when the round reaches its goal. The number of
// nodes in complete sets must therefore be at least half the goal.
func (m maskedAggregation) evaluates(
	r *state.Round, k fixedKeys, nodes []*secagg.Announcement,
) bool {
	inSets, validating := 0, 0
	for _, set := range slices.Concat(k.sets...) {
		inSets += set.Len()
	}
	for _, n := range nodes {
		if n.Validates {
			validating++
		}
	}
	want := max(int(m.spec.MinimumCohort), int(r.Goal)/2)
	return !r.Masks.Apart() || m.declared.Differences || inSets >= want || validating < want
}

// setsOf returns the fixed sets within each group of a masked round. Call it only after the round
// has committed which members distributed their secret shares.
func setsOf(r *state.Round) [][]secagg.Set {
	sets := make([][]secagg.Set, len(r.Masks.Groups))
	for i, g := range r.Masks.Groups {
		for _, set := range g.Sets {
			sets[i] = append(sets[i], secagg.Set(set))
		}
	}
	return sets
}

// setWithin returns the fixed set with which a node's evaluation is summed in round r. The set is a
// bitmask over the members of the node's group. It returns 0 if the node is in no set.
func setWithin(r *state.Round, node string) uint64 {
	group, member, _ := r.Masks.Place(node)
	for _, set := range r.Masks.Groups[group].Sets {
		if secagg.Set(set).Has(member) {
			return set
		}
	}
	return 0
}

// noteSets records the fixed sets whose evaluations are included in a group's sum. u.mu must be
// held.
func (u *unmasking) noteSets(group int, sum *fedavg.Sum, whole []updatecodec.SetSum) {
	if own := u.round.Masks; own.Whole {
		whole = []updatecodec.SetSum{{Members: secagg.Set(own.Groups[group].Survivors), Sum: sum}}
	}
	for _, set := range whole {
		if len(set.Evaluations) > 0 && set.Evaluations[0].Examples > 0 {
			e := set.Evaluations[0]
			u.all.sets = append(u.all.sets, &choirv1.SetEvaluation{Group: uint32(group + 1),
				Members: uint64(set.Members), Examples: e.Examples, Loss: e.Loss})
		}
	}
}
