package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A fixed set is a list of nodes whose masked evaluations are always summed together. Gradients are
// summed over secure aggregation groups instead. These groups are kept large so that they tolerate
// dropouts, and one group may contain several fixed sets.

// Apart reports whether a masked round sums evaluations and gradients over different nodes:
// evaluations over each fixed set, and gradients over each secure aggregation group. m may be nil.
func (m *Masks) Apart() bool { return m != nil && m.Grouping > 0 && !m.Whole }

// SmallestSet returns the minimum number of nodes in one of the job's fixed sets.
func (j *Job) SmallestSet() int { return max(secagg.MinGroup, j.Declared().Masks.LeastSum()) }

// beginSets turns on fixed sets of nodes if the OpenRound command requests them. The job then uses
// fixed sets in this round and all later ones.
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

// countSets validates the evaluations that a CloseRound command reports for each fixed set. It adds
// those fixed sets to the round's audit record.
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
	own.Blind = own.Apart() && len(m.j.RequiredSets()) > 0 &&
		!slices.ContainsFunc(c.Evaluations, measured)
	return nil
}

// wholeSets returns the complete fixed sets within a group, as bitmasks. A set is complete if the
// updates of all its members were accepted.
func (m *Masks) wholeSets(group int) []uint64 {
	g := &m.Groups[group]
	if m.Whole {
		return []uint64{g.Survivors}
	}
	return setsWithin(g.Sets, g.Survivors)
}

// regroup handles an operator's request to dissolve a job's fixed sets, so that the job can form
// new ones. If a round is open, the sets are dissolved when that round ends.
//
// The job then needs a new approval from an officer. The difference between a sum over an old set
// and a sum over a new set can reveal an individual node's values.
//
// An operator also uses this command to confirm that an unmasked job may switch to secure
// aggregation. That switch has a similar risk, because the coordinators have already seen each
// node's values.
func (t *transition) regroup(j *Job) error {
	switches := j.Update.AwaitsRegrouping()
	switch {
	case j.Regroups > 0:
		return nil
	case switches:
	// The job has never used fixed sets. Checking j.Fixed alone is not enough, because a restore
	// from a backup can lose the sets but leave j.Grouping above 0.
	case j.Grouping == 0 && len(j.Fixed) == 0:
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
	// If no round was open, the old fixed sets have just been dissolved and j.Regroups is 0. The
	// job then adopts the fixed sets that other jobs have formed on the same table.
	if j.Regroups == 0 {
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
