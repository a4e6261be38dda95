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
	missing, there := split(members, func(node string) bool {
		group, _, placed := u.round.Masks.Place(node)
		return placed && accepted(u.round, node) && u.all.counted[group]
	})
	_, without := split(there, func(node string) bool {
		has, known := validates[node]
		return known && !has
	})
	switch {
	case len(missing) > 0:
		return fmt.Sprintf("the job's fixed sets lack %s; %s", some(missing), regroupCure(j)), true
	case len(without) > 0:
		return fmt.Sprintf("a fixed set needs one from each member, and %s had none; import "+
			"validation rows there, or upgrade an older program", some(without)), false
	case len(u.withheld) > 0:
		return fmt.Sprintf("a fixed set needs one from each member, and %s withheld theirs; the "+
			"node's log has the reason and the cure", some(slices.Sorted(slices.Values(u.withheld)))), false
	}
	return "its whole sets have fewer nodes than minimum_cohort", false
}

func regroupCure(j *state.Job) string {
	return "start these nodes, or if they are gone for good, see choir job regroup " + j.Name
}

// WithoutSet names the present nodes that get no fixed set of a job unless somebody acts. Those
// that are left out need another cure.
func WithoutSet(
	s *state.State, j *state.Job, all presence.Statuses, leftOut []*choirv1.NodeDecline,
) (notes []string) {
	plain := s.PlainReporters(j)
	if len(j.Fixed) == 0 && (len(plain) == 0 || !j.Declared().NeedsSets()) {
		return nil
	}
	known, successors := setOf(slices.Concat(j.Fixed...)), s.Successors(j)
	for _, l := range leftOut {
		known[l.Node] = true
	}
	newcomers, moved := split(slices.DeleteFunc(s.Eligible(j.MustSpec()), func(node string) bool {
		return known[node] || !all.Present(node)
	}), func(node string) bool { return successors[node] })
	const note = "no fixed set has %s, so evaluations, statistics, counts and trees lack their " +
		"rows; %s choir job regroup %s"
	if len(moved) > 0 {
		notes = append(notes,
			fmt.Sprintf(note, some(moved), "a member's successor gets a set only by", j.Name))
	}
	hidden, seen := split(slices.Clone(newcomers), func(node string) bool { return plain[node] })
	if len(plain) > 0 && len(hidden) > 0 && len(hidden) < j.SmallestSet() &&
		!slices.ContainsFunc(slices.Concat(j.Fixed...), func(n string) bool { return !plain[n] }) {
		notes = append(notes, fmt.Sprintf("no fixed set has %s, so evaluations, statistics, counts and "+
			"trees lack their rows; the other nodes' plain reports could be subtracted from a shared "+
			"sum, so add nodes until %d that have sent none can form a set", some(hidden), j.SmallestSet()))
		newcomers = seen
	}
	if n := len(newcomers); n > 0 && n < j.SmallestSet() && len(j.Fixed) > 0 {
		cure := fmt.Sprintf("add nodes until %d can form a set, or see", j.SmallestSet())
		if slices.ContainsFunc(newcomers, func(n string) bool { return all[n].Protocol < protocol.V4 }) {
			cure = "upgrade the older programs among them, and then " + cure
		}
		notes = append(notes, fmt.Sprintf(note, some(newcomers), cure, j.Name))
	}
	return notes
}
