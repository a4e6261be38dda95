package audit

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"choir.example/internal/secagg"
)

// A node reports the same values when an evaluation or a statistics round is repeated. Subtracting
// two sums over slightly different nodes could therefore reveal one node's values. To prevent this,
// a masked job divides its nodes into disjoint fixed sets, and sums these values only over complete
// sets. The rule applies from the job's first round in which GroupsFixed.InSets is true. The sets
// change only when a person regroups the job.

// ActionRegroup is a value of the Action field in a [JobControlled] record. It dissolves the job's
// fixed sets at the job's next round.
const ActionRegroup = "regroup"

// checkSets rejects fixed sets that overlap, contain nodes outside their group, or are too small.
func (r *GroupsFixed) checkSets(cohort []string, job Masks) error {
	want := 0
	if r.InSets && !r.Whole {
		want = len(r.Groups)
	}
	if len(r.Sets) != want || r.Whole && !r.InSets {
		return fmt.Errorf("fixed sets are given for %d groups; expected %d", len(r.Sets), want)
	}
	minimum := max(secagg.MinGroup, int(job.HideAmong+job.Colluders))
	for i, members := range r.Members(cohort)[:want] {
		taken := uint64(0)
		for _, set := range r.Sets[i] {
			if set&taken != 0 || bits.Len64(set) > len(members) || bits.OnesCount64(set) < minimum {
				return fmt.Errorf("group %d has an invalid fixed set; fixed sets must not overlap, must "+
					"contain only nodes of the group, and must have at least %d nodes", i+1, minimum)
			}
			taken |= set
		}
	}
	return nil
}

// enterSets records whether the job's current attempt sums over fixed sets of nodes. It returns an
// error if the attempt's groups conflict with the fixed sets from the job's earlier rounds.
func (j *jobHistory) enterSets(r *GroupsFixed) error {
	a := j.last
	m := a.masks
	m.inSets, m.whole = r.InSets, r.Whole || j.terms.FixedGroups
	switch {
	case j.terms.forDevices() && (m.inSets || m.whole):
		return errors.New("devices cannot form fixed sets")
	case j.inSets && !r.InSets:
		return errors.New("the job uses fixed sets, but the round does not")
	case r.InSets && !r.Whole && (a.RoundKind != roundTraining && !j.sumsDifferences() ||
		j.terms.FixedGroups):
		return errors.New("each group in this round must be a fixed set")
	}
	j.inSets = r.InSets
	for i := range m.groups {
		g := &m.groups[i]
		if m.whole && !j.isWholeGroup(g.members) {
			return fmt.Errorf("group %d does not match the job's fixed sets of nodes", i+1)
		}
		if len(r.Sets) > 0 {
			g.sets = r.Sets[i]
		}
		if slices.ContainsFunc(g.sets, func(set uint64) bool { return !j.isWholeGroup(g.names(set)) }) {
			return fmt.Errorf("group %d does not match the job's fixed sets of nodes", i+1)
		}
	}
	return nil
}

// sumsDifferences reports whether the groups of the job's last round sum nothing but differences.
// Such a round may be unmasked in several attempts.
func (j *jobHistory) sumsDifferences() bool {
	return j.last.masks != nil && j.terms.Scope.Differences && j.last.RoundKind == roundEvaluation
}

// fixSet records the nodes, which must be sorted, as a fixed set.
func (j *jobHistory) fixSet(nodes []string) {
	for _, node := range nodes {
		j.fixed[node] = nodes
	}
}

// countSets validates the fixed sets whose evaluations a round claims to have counted. Each set
// must belong to a group that is included in the round's sum. Every member of the set must have an
// accepted update.
func (m *maskedAttempt) countSets(r *GroupsCounted) error {
	if m.evaluated = len(r.Sets) > 0; !m.evaluated {
		return nil
	}
	if !m.inSets || len(r.Sets) != len(r.Groups) {
		return errors.New("the record's fixed sets do not match its groups")
	}
	for i, sets := range r.Sets {
		g, taken := m.groups[r.Groups[i]-1], uint64(0)
		for _, set := range sets {
			known := m.whole && set == g.survivors || slices.Contains(g.sets, set)
			if !known || set&^g.survivors != 0 || set&taken != 0 {
				return fmt.Errorf("the evaluations counted for group %d are not from complete fixed sets",
					r.Groups[i])
			}
			taken |= set
		}
	}
	return nil
}

// isOrGetsMasked reports whether the job uses secure aggregation, or will use it once a pending
// change of its terms takes effect. ActionRegroup is allowed only for such a job.
func (j *jobHistory) isOrGetsMasked() bool {
	_, masked := j.terms.Masking()
	return masked || j.update != nil && j.update.terms.Masks != Masks{}
}
