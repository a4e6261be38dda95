package rounds

import (
	"fmt"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// explainSets records why a round whose evaluations are apart has none, if so.
func (u *unmasking) explainSets() {
	j := u.Replica.State().Jobs[u.job]
	u.reports.edit(u.job, func(r *stepReport) {
		r.Evaluations, r.silenced = "", false
		if j != nil && len(j.Fixed) > 0 && u.all.sum.Evaluated[0] < u.declared.LeastEvaluated {
			why, absence := u.whyUnevaluated(j, r.validates)
			r.Evaluations = fmt.Sprintf("round %d has no evaluation, as %s", u.round.Number, why)
			r.silenced = !absence
		}
	})
}

// whyUnevaluated names the nodes that have silenced the sets of the round's cohort.
func (u *unmasking) whyUnevaluated(
	j *state.Job, validates map[string]bool,
) (why string, absence bool) {
	var members []string
	for _, set := range j.Fixed {
		if slices.ContainsFunc(set, u.round.Invites) {
			members = append(members, set...)
		}
	}
	slices.Sort(members)
	missing, there := partition(members, func(node string) bool {
		group, _, placed := u.round.Masks.Place(node)
		return placed && accepted(u.round, node) && u.all.counted[group]
	})
	_, without := partition(there, func(node string) bool {
		has, known := validates[node]
		return known && !has
	})
	switch {
	case len(missing) > 0:
		return fmt.Sprintf("the job's fixed sets lack %s; %s", firstNames(missing), regroupFix(j)), true
	case len(without) > 0:
		return fmt.Sprintf("a fixed set needs one from each member, and %s had none; import "+
			"validation rows there, or upgrade an older program", firstNames(without)), false
	case len(u.withheld) > 0:
		return fmt.Sprintf("a fixed set needs one from each member, and %s withheld theirs; the "+
				"node's log has the reason and the cure", firstNames(slices.Sorted(slices.Values(u.withheld)))),
			false
	}
	return "its whole sets have fewer nodes than minimum_cohort", false
}

func regroupFix(j *state.Job) string {
	return "start these nodes, or if they are gone for good, see choir job regroup " + j.Name
}

// WithoutSet names the present nodes that get no fixed set of a job unless somebody acts. Those
// that are left out need another cure.
func WithoutSet(
	s *state.State, j *state.Job, all presence.Statuses, leftOut []*choirv1.NodeDecline,
) (notes []string) {
	newcomers, moved, exposed := withoutSet(s, j, all, leftOut)
	const note = "no fixed set has %s, so evaluations, statistics, counts and trees lack their " +
		"rows; %s"
	regroup := " choir job regroup " + j.Name
	if len(moved) > 0 {
		notes = append(notes,
			fmt.Sprintf(note, firstNames(moved), "a member's successor gets a set only by"+regroup))
	}
	if len(exposed) > 0 {
		notes = append(notes, fmt.Sprintf(note, firstNames(exposed),
			fmt.Sprintf("the other nodes' plain "+
				"reports could be subtracted from a shared sum, so add nodes until %d that have sent none "+
				"can form a set", j.SmallestSet())))
	}
	if len(newcomers) > 0 {
		fix := fmt.Sprintf("add nodes until %d can form a set, or see", j.SmallestSet())
		if slices.ContainsFunc(newcomers,
			func(n string) bool { return !protocol.FixedSets.In(all[n].Protocol) }) {
			fix = "upgrade the older programs among them, and then " + fix
		}
		notes = append(notes, fmt.Sprintf(note, firstNames(newcomers), fix+regroup))
	}
	return notes
}

// withoutSet returns the nodes of WithoutSet: newcomers that are too few for a set of their own,
// successors of members, and nodes that the others' plain reports would expose in any set. A
// regrouping helps only the first two kinds.
func withoutSet(
	s *state.State, j *state.Job, all presence.Statuses, leftOut []*choirv1.NodeDecline,
) (newcomers, moved, exposed []string) {
	if len(j.Fixed) == 0 {
		return nil, nil, nil
	}
	members := slices.Concat(j.Fixed...)
	known, successors, plain := setOf(members), s.Successors(j), s.PlainReporters(j)
	for _, l := range leftOut {
		known[l.Node] = true
	}
	newcomers, moved = partition(slices.DeleteFunc(s.Eligible(j.MustSpec()), func(node string) bool {
		return known[node] || !all.Present(node)
	}), func(node string) bool { return successors[node] })
	isHidden := func(node string) bool { return !plain[node] }
	others, hidden := partition(slices.Clone(newcomers), isHidden)
	switch {
	case len(hidden) >= j.SmallestSet():
		return nil, moved, nil
	case !slices.ContainsFunc(members, isHidden):
		exposed, hidden = hidden, nil
	}
	if len(others) >= j.SmallestSet() {
		others = nil
	}
	return slices.Sorted(slices.Values(slices.Concat(others, hidden))), moved, exposed
}
