package rounds

import (
	"fmt"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/internal/protocol"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// A masked job sums its evaluations and statistics over fixed sets of nodes. The state has the
// rules. The leader forms the sets, and tells people whom they lack.

// planSets reports whether a job's next round begins its fixed sets, and returns the free nodes
// that it may invite. Older nodes give no evaluations for a set. So if they are too few for a set
// of their own, they stay out of the rounds in which they would join another.
func planSets(
	s *state.State, j *state.Job, all presence.Statuses, nodes selection,
) (begins bool, free []string) {
	if s.Speaks() < protocol.V4 || !j.Declared().NeedsSets() {
		return false, nodes.free
	}
	modern, older := split(slices.Clone(nodes.free),
		func(node string) bool { return all[node].Protocol < protocol.V4 })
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

// nextWhole returns the fixed sets that take part in a job's next round only whole.
func nextWhole(j *state.Job) [][]string {
	if len(j.Fixed) == 0 {
		return nil
	}
	key, kind, _ := j.Next(j.MustSpec())
	return j.WholeIn(kind, key.GetRound())
}

// arrange forms the groups and sets of the round, or of the next one, which is of the same kind.
func (m masked) arrange(work [32]byte, nodes []*secagg.Announcement) (k fixedKeys) {
	terms, own := encoding.Terms(m.declared.Masks), m.found.Masks
	if own.Grouping == 0 {
		k.roster, k.leftOut = secagg.Arrange(m.job, work, terms, nodes, m.fixed())
		return k
	}
	sets := secagg.Sets{Whole: own.Whole}
	if j := m.Replica.State().Jobs[m.job]; j != nil {
		sets.Fixed, sets.Former = j.Fixed, j.Former
	}
	k.roster, k.sets, k.leftOut = sets.Arrange(m.job, work, terms, nodes)
	return k
}

// evaluates reports whether a round that has reached its goal need not wait for more keys. The
// first nodes to answer may break most sets, so it waits until half of the goal is in whole ones.
func (m masked) evaluates(r *state.Round, k fixedKeys, nodes []*secagg.Announcement) bool {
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

// setsOf returns the sets within each group of a round whose sharers are fixed.
func setsOf(r *state.Round) [][]secagg.Set {
	sets := make([][]secagg.Set, len(r.Masks.Groups))
	for i, g := range r.Masks.Groups {
		for _, set := range g.Sets {
			sets[i] = append(sets[i], secagg.Set(set))
		}
	}
	return sets
}

// setWithin returns the set within its group in which a sharer masks its evaluation, 0 for none.
func setWithin(r *state.Round, node string) uint64 {
	group, member, _ := r.Masks.Place(node)
	for _, set := range r.Masks.Groups[group].Sets {
		if secagg.Set(set).Has(member) {
			return set
		}
	}
	return 0
}

// noteSets remembers the sets whose evaluations are in a group's sum. The caller holds mu.
func (u *unmasking) noteSets(group int, sum *fedavg.Sum, whole []encoding.SetSum) {
	if own := u.round.Masks; own.Whole {
		whole = []encoding.SetSum{{Members: secagg.Set(own.Groups[group].Survivors), Sum: sum}}
	}
	for _, set := range whole {
		if len(set.Evaluations) > 0 && set.Evaluations[0].Examples > 0 {
			e := set.Evaluations[0]
			u.all.sets = append(u.all.sets, &choirv1.SetEvaluation{Group: uint32(group + 1),
				Members: uint64(set.Members), Examples: e.Examples, Loss: e.Loss})
		}
	}
}

// explainSets records why a round whose evaluations are apart has none, if so.
func (u *unmasking) explainSets() {
	j, text := u.Replica.State().Jobs[u.job], ""
	if j != nil && len(j.Fixed) > 0 && u.all.sum.Evaluated[0] < u.declared.LeastEvaluated {
		text = whyUnevaluated(j, u.round, u.all.counted)
	}
	u.reports.edit(u.job, func(r *stepReport) { r.Evaluations = text })
}

// whyUnevaluated names the nodes that the sets of a round's cohort lacked.
func whyUnevaluated(j *state.Job, r *state.Round, counted []bool) string {
	var missing []string
	for _, set := range j.Fixed {
		if slices.ContainsFunc(set, r.Invites) {
			missing = append(missing, set...)
		}
	}
	missing = slices.DeleteFunc(missing, func(node string) bool {
		group, _, placed := r.Masks.Place(node)
		return placed && accepted(r, node) && counted[group]
	})
	if len(missing) == 0 {
		return fmt.Sprintf("round %d has no evaluation, as too few fixed sets gave one: each of "+
			"their nodes needs validation rows and a present program, and logs it if it refuses its set",
			r.Number)
	}
	slices.Sort(missing)
	return fmt.Sprintf("round %d has no evaluation, as the job's fixed sets lack %s; %s", r.Number,
		some(missing), regroupCure(j))
}

func regroupCure(j *state.Job) string {
	return "start these nodes, or if they are gone for good, see choir job regroup " + j.Name
}
