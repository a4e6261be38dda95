package audit

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"choir.example/privacy/secagg"
)

// Evaluations and statistics repeat, so two sums over different nodes could be solved for one node.
// From a job's first round that is InSets, they are summed only over disjoint, fixed sets. The sets
// change only when a person regroups the job.

// ActionRegroup is the action of a JobControlled that dissolves the job's sets at its next round.
const ActionRegroup = "regroup"

// checkSets refuses sets that overlap, leave their group, or hide too few nodes.
func (r *GroupsFixed) checkSets(cohort []string, job Masks) error {
	want := 0
	if r.InSets && !r.Whole {
		want = len(r.Groups)
	}
	if len(r.Sets) != want || r.Whole && !r.InSets {
		return fmt.Errorf("sets of %d groups, want %d", len(r.Sets), want)
	}
	minimum := max(secagg.MinGroup, int(job.HideAmong+job.Colluders))
	for i, members := range r.Members(cohort)[:want] {
		taken := uint64(0)
		for _, set := range r.Sets[i] {
			if set&taken != 0 || bits.Len64(set) > len(members) || bits.OnesCount64(set) < minimum {
				return fmt.Errorf("group %d: a set overlaps another, has nodes outside the group, "+
					"or fewer than %d", i+1, minimum)
			}
			taken |= set
		}
	}
	return nil
}

// enterSets notes how the job's open attempt treats its sets, and checks the groups against them.
func (j *jobHistory) enterSets(r *GroupsFixed) error {
	a := j.last
	m := a.masks
	m.inSets, m.whole = r.InSets, r.Whole || j.terms.FixedGroups
	switch {
	case j.inSets && !r.InSets:
		return errors.New("the job has fixed sets, and the round has none")
	case r.InSets && !r.Whole && (a.RoundKind != roundTraining || j.terms.FixedGroups):
		return errors.New("its groups must be fixed sets")
	}
	j.inSets = r.InSets
	for i := range m.groups {
		g := &m.groups[i]
		if m.whole && !j.isWholeGroup(g.members) {
			return fmt.Errorf("group %d changes a fixed group of the job", i+1)
		}
		if len(r.Sets) > 0 {
			g.sets = r.Sets[i]
		}
		if slices.ContainsFunc(g.sets, func(set uint64) bool { return !j.isWholeGroup(g.names(set)) }) {
			return fmt.Errorf("group %d changes a fixed set of the job", i+1)
		}
	}
	return nil
}

// fixSet makes sorted nodes a fixed set.
func (j *jobHistory) fixSet(nodes []string) {
	for _, node := range nodes {
		j.fixed[node] = nodes
	}
}

// countSets refuses evaluations of anything but whole sets in counted groups.
func (m *maskedAttempt) countSets(r *GroupsCounted) error {
	if m.evaluated = len(r.Sets) > 0; !m.evaluated {
		return nil
	}
	if !m.inSets || len(r.Sets) != len(r.Groups) {
		return errors.New("its sets are not those of its groups")
	}
	for i, sets := range r.Sets {
		g, taken := m.groups[r.Groups[i]-1], uint64(0)
		for _, set := range sets {
			known := m.whole && set == g.survivors || slices.Contains(g.sets, set)
			if !known || set&^g.survivors != 0 || set&taken != 0 {
				return fmt.Errorf("it counts evaluations of group %d that are of no whole set",
					r.Groups[i])
			}
			taken |= set
		}
	}
	return nil
}

// isOrGetsMasked reports whether a job can be regrouped: it has masks, or an update adds them.
func (j *jobHistory) isOrGetsMasked() bool {
	_, masked := j.terms.Masking()
	return masked || j.update != nil && j.update.terms.Masks != Masks{}
}
