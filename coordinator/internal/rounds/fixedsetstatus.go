package rounds

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/present/advice"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// explainSets checks whether a round produced an evaluation. If it did not, explainSets records the
// reason for the job's status. It is called for rounds whose evaluations are summed over fixed sets
// of nodes.
func (u *unmasking) explainSets() {
	j := u.Replica.State().Jobs[u.job]
	u.reports.edit(u.job, func(r *stepReport) {
		r.Evaluations, r.silenced = "", false
		if j != nil && len(j.Fixed) > 0 && u.all.sum.Evaluated[0] < u.declared.LeastEvaluated {
			why, absence := u.whyUnevaluated(j, r.validates)
			r.Evaluations = fmt.Sprintf("round %d has no evaluation because %s", u.round.Number, why)
			r.silenced = !absence
		}
		if r.silenced && u.rulesOutRelease(r.validates) {
			r.futile++
		} else {
			r.futile = 0
		}
	})
}

// rulesOutRelease reports whether the cause of a missing evaluation also affects the final one,
// which needs every member of a set to take part, but not to have validation rows.
func (u *unmasking) rulesOutRelease(validates map[string]bool) bool {
	_, able := u.byValidationRows(validates)
	return u.spec.Goal == 0 && (int64(len(able)) < u.declared.LeastEvaluated ||
		slices.ContainsFunc(u.withheld, func(node string) bool { return validates[node] }))
}

// byValidationRows splits the round's cohort into the nodes that have announced no validation rows,
// and the others.
func (u *unmasking) byValidationRows(validates map[string]bool) (without, able []string) {
	return partition(slices.Clone(u.round.Cohort), func(node string) bool {
		has, known := validates[node]
		return has || !known
	})
}

// whyUnevaluated explains why a round's fixed sets produced no evaluation, and names the nodes
// responsible. The `absence` result is true if the cause is that some members of the sets were
// missing.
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
	_, omitted := partition(slices.Clone(members), u.setup.omits)
	switch {
	case len(omitted) > 0:
		return whyOmitted(omitted), true
	case len(missing) > 0:
		return fmt.Sprintf("the job's fixed sets are missing %s; %s",
			firstNames(missing), fixForMissing(u.Replica.State(), j, missing)), true
	case len(without) > 0:
		return fmt.Sprintf("a fixed set needs an evaluation from every member, but %s sent no "+
			"evaluation; import validation rows on those nodes, or upgrade them if they run an older "+
			"version of choir",
			firstNames(without)), false
	case len(u.withheld) > 0:
		return fmt.Sprintf("a fixed set needs an evaluation from every member, but %s declined to send "+
				"one; see those nodes' logs for the reason and the fix",
				firstNames(slices.Sorted(slices.Values(u.withheld)))),
			false
	}
	return "the fixed sets with all members present have fewer nodes in total than minimum_cohort",
		false
}

// fixForMissing returns the advice for a job whose fixed sets lack the given members.
func fixForMissing(s *state.State, j *state.Job, missing []string) advice.Text {
	absent := setOf(missing)
	return membershipOf(s, j, func(node string) bool { return !absent[node] }).Fix()
}

// WithoutSet returns notes for a job's status about online nodes that cannot join a fixed set until
// an operator acts. It skips the nodes in `leftOut`, which are excluded from the job for other
// reasons and need a different fix.
func WithoutSet(
	s *state.State, j *state.Job, all presence.Statuses, leftOut []*choirv1.NodeDecline,
) (notes []advice.Text) {
	if j.Declared().Differences { // such nodes train and vote
		return nil
	}
	newcomers, moved, exposed := withoutSet(s, j, all, leftOut)
	add := func(nodes []string, fix ...any) {
		if len(nodes) > 0 {
			notes = append(notes, advice.New("no fixed set contains ", firstNames(nodes),
				", so evaluations, statistics, counts and trees do not include their rows; ",
				advice.New(fix...)))
		}
	}
	regroup := regroupAll()
	if j.Ended() {
		regroup = advice.Choir("job regroup JOB", j.Name)
	}
	add(moved, "these nodes replace former members of a fixed set; to assign them to a set, run ",
		regroup)
	add(exposed, "sharing a set with the other nodes is unsafe, because their unmasked reports ",
		"could be subtracted from the set's sum; add nodes until there are ", j.SmallestSet(),
		" nodes that have sent no unmasked reports")
	add(newcomers, "add nodes until there are ", j.SmallestSet(),
		" unassigned nodes to form a new set, or see ", regroup)
	return notes
}

// withoutSet returns the online nodes that cannot join a fixed set, in three lists:
//
//   - `newcomers` are new nodes that are too few to form their own set.
//   - `moved` are nodes that have taken over the rows of a set's member.
//   - `exposed` are nodes whose values would be revealed in any existing set. The sets' members
//     have sent unmasked reports, which could be subtracted from the sum.
//
// Running `choir job regroup` helps only the nodes in the first two lists.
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
	spec := j.MustSpec()
	// A regrouped job forms its table's unchanged sets again when their members are online.
	for _, set := range s.Tables[j.Table].SetsFor(j) {
		if !slices.ContainsFunc(set,
			func(n string) bool { return known[n] || successors[n] || !s.Nodes[n].May(spec) }) {
			maps.Copy(known, setOf(set))
		}
	}
	newcomers, moved = partition(slices.DeleteFunc(s.Eligible(spec), func(node string) bool {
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
