package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// In a round that sums gradients, groups stay large so that they tolerate dropouts. The job's fixed
// sets are subsets of the groups, and only the evaluations are summed per fixed set.

// Apart reports whether a round's evaluations are summed separately, over fixed sets within its
// groups. m may be nil.
func (m *Masks) Apart() bool { return m != nil && m.Grouping > 0 && !m.Whole }

// SmallestSet returns the minimum number of nodes in one of the job's fixed sets.
func (j *Job) SmallestSet() int { return max(secagg.MinGroup, j.Declared().Masks.LeastSum()) }

// beginSets enables fixed sets for the job, starting with the opening round, if the command
// requests them.
func (j *Job) beginSets(c *choirv1.OpenRound) error {
	if !c.Sets {
		return nil
	}
	if !j.Declared().NeedsSets() {
		return fmt.Errorf("%w: fixed sets are allowed only in a masked job without differential privacy",
			ErrFormat)
	}
	j.Grouping = max(j.Grouping, 1)
	return nil
}

// setsWithin returns the sets that are subsets of members, or nil if there are none. All sets are
// bitmasks.
func setsWithin(sets []uint64, members uint64) (within []uint64) {
	for _, set := range sets {
		if set&^members == 0 {
			within = append(within, set)
		}
	}
	return within
}

// countSets validates the per-set evaluations in a CloseRound command and adds their sets to the
// audit record.
func (m maskedRules) countSets(c *choirv1.CloseRound, record *audit.GroupsCounted) error {
	own := m.r.Masks
	if own.Grouping == 0 && len(c.Sets) == 0 {
		return nil
	}
	byGroup, taken := make([][]uint64, len(record.Groups)), make([]uint64, len(record.Groups))
	nodes := uint64(0)
	for _, s := range c.Sets {
		i, counted := slices.BinarySearch(record.Groups, s.Group)
		if own.Grouping == 0 || !counted || s.Members&taken[i] != 0 || s.Examples < 1 || s.Loss < 0 ||
			!slices.Contains(own.wholeSets(int(s.Group-1)), s.Members) {
			return fmt.Errorf("%w: an evaluation in group %d is not from a complete fixed set",
				ErrFormat, s.Group)
		}
		byGroup[i], taken[i] = append(byGroup[i], s.Members), taken[i]|s.Members
		nodes, record.Sets = nodes+uint64(popcount(s.Members)), byGroup
	}
	if slices.ContainsFunc(c.Evaluations,
		func(e *choirv1.EvaluationSum) bool { return e.Nodes > nodes || nodes == 0 && e.Examples != 0 }) {
		return fmt.Errorf("%w: an evaluation counts more nodes than there are in the round's complete "+
			"fixed sets",
			ErrFormat)
	}
	measured := func(e *choirv1.EvaluationSum) bool { return e.Examples > 0 }
	own.Blind = own.Apart() && len(m.j.Fixed) > 0 && !slices.ContainsFunc(c.Evaluations, measured)
	return nil
}

// wholeSets returns the fixed sets of a group in which every member is a survivor.
func (m *Masks) wholeSets(group int) []uint64 {
	g := &m.Groups[group]
	if m.Whole {
		return []uint64{g.Survivors}
	}
	return setsWithin(g.Sets, g.Survivors)
}

// regroup dissolves a job's fixed sets at an operator's request, as soon as the job has no open
// round. It cancels an officer's approval, because subtracting sums over the new sets from sums
// over the old ones can reveal the values of individual nodes.
//
// The same command confirms an unmasked job's switch to secure aggregation. That switch is in
// effect a regrouping, because each node has so far reported as a set of one.
func (t *transition) regroup(j *Job) error {
	switches := j.Update.AwaitsRegrouping()
	switch {
	case j.Regroups > 0:
		return nil
	case switches:
	case j.Grouping == 0 && len(j.Fixed) == 0: // Grouping > 0 suffices: a restore may lose Fixed
		return fmt.Errorf("regroup job %s: %w: the job has no fixed sets", j.Name, ErrState)
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: ActionRegroup, Spec: sha256.Sum256(j.Spec)})
	j.dropApproval()
	if switches {
		u := *j.Update
		u.NeedsRegrouping, j.Update = false, &u
		return nil
	}
	j.Regroups = t.Log.Size() - 1
	j.regroupIfRequested()
	if j.Regroups == 0 { // regrouped now; copy the sets of the job's table
		t.inheritSets(j)
	}
	return nil
}

func (j *Job) regroupIfRequested() {
	if j.Regroups == 0 || j.Active() != nil {
		return
	}
	if len(j.Fixed) > 0 {
		j.Former = j.Fixed
	}
	j.Grouping, j.Regroups, j.Fixed, j.Best.Sets = j.Regroups, 0, nil, nil
}
