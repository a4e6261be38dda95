package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// In a round of gradients, groups stay large and outlast drop-outs. The job's fixed sets lie within
// them, and only the evaluations are summed over those.

// Apart reports whether a round's evaluations are summed over sets within its groups. m may be nil.
func (m *Masks) Apart() bool { return m != nil && m.Grouping > 0 && !m.Whole }

// SmallestSet returns the fewest nodes in a set of the job.
func (j *Job) SmallestSet() int { return max(secagg.MinGroup, j.Declared().Masks.LeastSum()) }

// beginSets makes the job sum its figures over fixed sets from the opening round on, if that asks.
func (j *Job) beginSets(c *choirv1.OpenRound) error {
	if !c.Sets {
		return nil
	}
	if !j.Declared().NeedsSets() {
		return fmt.Errorf("%w: fixed sets in a job that is private or has no masks", ErrFormat)
	}
	j.Grouping = max(j.Grouping, 1)
	return nil
}

// setsWithin returns the sets that have only some members, nil if there are none.
func setsWithin(sets []uint64, members uint64) (within []uint64) {
	for _, set := range sets {
		if set&^members == 0 {
			within = append(within, set)
		}
	}
	return within
}

// countSets checks and records the sets whose evaluations a close has.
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
			return fmt.Errorf("%w: an evaluation of group %d is of no whole set", ErrFormat, s.Group)
		}
		byGroup[i], taken[i] = append(byGroup[i], s.Members), taken[i]|s.Members
		nodes, record.Sets = nodes+uint64(popcount(s.Members)), byGroup
	}
	if slices.ContainsFunc(c.Evaluations,
		func(e *choirv1.EvaluationSum) bool { return e.Nodes > nodes || nodes == 0 && e.Examples != 0 }) {
		return fmt.Errorf("%w: an evaluation has more nodes than its whole sets", ErrFormat)
	}
	measured := func(e *choirv1.EvaluationSum) bool { return e.Examples > 0 }
	own.Blind = own.Apart() && len(m.j.Fixed) > 0 && !slices.ContainsFunc(c.Evaluations, measured)
	return nil
}

// wholeSets returns the sets of a group whose members have all survived.
func (m *Masks) wholeSets(group int) []uint64 {
	g := &m.Groups[group]
	if m.Whole {
		return []uint64{g.Survivors}
	}
	return setsWithin(g.Sets, g.Survivors)
}

// regroup dissolves a job's sets for an operator, as soon as the job has no open round. Sums over
// the new sets can be subtracted from those over the old ones, so an officer's approval ends. The
// same command lets a plain job switch to masks: its old sets are the single nodes.
func (t *transition) regroup(j *Job) error {
	switches := j.Update.AwaitsRegrouping()
	switch {
	case j.Regroups > 0:
		return nil
	case switches:
	case j.Grouping == 0 && len(j.Fixed) == 0: // after a restore, only nodes may know the sets
		return fmt.Errorf("regroup job %s: %w: it has no fixed sets", j.Name, ErrState)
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
	if j.Regroups == 0 { // another job may have been regrouped first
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
