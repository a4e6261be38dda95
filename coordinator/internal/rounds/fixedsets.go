package rounds

import (
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// A masked job sums its evaluations and statistics over fixed sets of nodes. Package state enforces
// the rules for these sets, and the leader forms them.

// planSets reports whether a job's next round is the first to use fixed sets, and returns the
// available nodes that the round may invite.
//
// Nodes with an older protocol version cannot contribute to a set's evaluation. If there are too
// few of them to form their own set, they are not invited to rounds that would put them in a set
// with newer nodes.
func planSets(
	s *state.State, j *state.Job, all presence.Statuses, nodes selection,
) (begins bool, free []string) {
	if !protocol.FixedSets.In(s.Speaks()) || !j.Declared().NeedsSets() {
		return false, nodes.free
	}
	modern, older := partition(slices.Clone(nodes.free),
		func(node string) bool { return !protocol.FixedSets.In(all[node].Protocol) })
	if j.Grouping == 0 && len(modern) < j.SmallestSet() {
		return false, nodes.free
	}
	spec := j.MustSpec()
	key, kind, _ := j.Next(spec)
	older = slices.DeleteFunc(older, func(node string) bool { return !j.Whole([]string{node}) })
	free = slices.DeleteFunc(slices.Clone(nodes.free),
		func(node string) bool { return slices.Contains(older, node) })
	if d := j.Declared(); d.FixedGroups || !d.WholeGroups(kind, key.Round) ||
		len(older) >= j.SmallestSet() || len(free) < int(spec.MinimumCohort) {
		free = nodes.free
	}
	return j.Grouping == 0, free
}

// nextWholeSets returns the fixed sets that must be complete in a job's next round. Such a set
// participates with all its members or not at all.
func nextWholeSets(j *state.Job) [][]string {
	if len(j.Fixed) == 0 {
		return nil
	}
	key, kind, _ := j.Next(j.MustSpec())
	return j.WholeIn(kind, key.GetRound())
}

// barredSuccessors returns the nodes that cannot be invited because they have taken over the rows
// of a member of a fixed set. It returns nil unless the job's next round requires complete sets.
func barredSuccessors(s *state.State, j *state.Job) map[string]bool {
	if len(nextWholeSets(j)) == 0 {
		return nil
	}
	return s.Successors(j)
}

// formGroups forms the masking groups and fixed sets for this round. It can also form them for the
// next round, if both rounds are of the same kind.
func (m maskedAggregation) formGroups(work [32]byte, nodes []*secagg.Announcement) (k fixedKeys) {
	s := m.Replica.State()
	j, terms, own := s.Jobs[m.job], updatecodec.Terms(m.declared.Masks), m.initial.Masks
	if own.Grouping == 0 {
		k.roster, k.leftOut = secagg.Arrange(m.job, work, terms, nodes, m.fixedSets())
		return k
	}
	sets := secagg.Sets{Whole: own.Whole, Barred: s.Successors(j), Plain: s.PlainReporters(j)}
	if j != nil {
		sets.Fixed, sets.Former = j.Fixed, j.Former
	}
	k.roster, k.sets, k.leftOut = sets.Arrange(m.job, work, terms, nodes)
	m.reports.edit(m.job, func(r *stepReport) {
		r.validates = map[string]bool{}
		for _, n := range nodes {
			r.validates[n.Name] = n.Validates
		}
	})
	return k
}

// evaluates reports whether enough nodes have sent their keys for the round to produce an
// evaluation. Reaching the goal is not sufficient, because the first nodes to respond may leave
// most fixed sets incomplete. The round therefore waits until the members of complete sets make up
// half of the goal.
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
	return !r.Masks.Apart() || inSets >= want || validating < want
}

// setsOf returns the fixed sets within each group of a round. The round's sharers must have been
// committed.
func setsOf(r *state.Round) [][]secagg.Set {
	sets := make([][]secagg.Set, len(r.Masks.Groups))
	for i, g := range r.Masks.Groups {
		for _, set := range g.Sets {
			sets[i] = append(sets[i], secagg.Set(set))
		}
	}
	return sets
}

// setWithin returns the fixed set within which a node masks its evaluation, as a bitmask of its
// group's members. It returns 0 if the node is in no set.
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
