package audit

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
)

// step identifies how far secure aggregation has progressed in an attempt. It advances with each of
// the records GroupsFixed, SharersFixed, GroupsConfirmed and GroupsCounted.
type step int

const (
	stepOpened step = iota
	stepGroups
	stepSharers
	stepConfirmed
	stepCounted
)

// maskedAttempt is the secure aggregation state of an attempt. Unmasked attempts have none.
type maskedAttempt struct {
	step   step
	groups []groupHistory
	places map[string]memberIndex // position of each member, by node name

	// `inSets` is true if the attempt sums evaluations and statistics over fixed sets of nodes.
	// `whole` is true if each secure aggregation group is exactly one fixed set. That is always the
	// case for tree models.
	inSets, whole bool
	// evaluated is true if the round's result includes the evaluations of at least one fixed set.
	evaluated bool
}

// memberIndex locates a node in a masked round. It holds the index of the node's group, and the
// node's index within that group.
type memberIndex struct{ group, member int }

type groupHistory struct {
	members            []string
	threshold          int
	sharers, survivors uint64
	weight             int64 // total weight of the survivors
	confirmed, failed  bool
	sets               []uint64
}

// names returns the names of the members in a bit mask.
func (g *groupHistory) names(set uint64) (names []string) {
	for i, name := range g.members {
		if set>>i&1 == 1 {
			names = append(names, name)
		}
	}
	return names
}

// isWholeGroup reports whether the given nodes can be summed together without splitting one of the
// job's fixed sets. That is true if the nodes form exactly one fixed set, or if none of them
// belongs to a fixed set. The nodes must be sorted.
func (j *jobHistory) isWholeGroup(nodes []string) bool {
	for _, node := range nodes {
		if fixed, ok := j.fixed[node]; ok {
			return slices.Equal(fixed, nodes)
		}
	}
	return true
}

// viable reports whether the sum of a group's accepted updates may be unmasked. The number of
// updates must reach the group's threshold. If the group is a fixed set, no member may be missing.
func (j *jobHistory) viable(g *groupHistory) bool {
	return bits.OnesCount64(g.survivors) >= g.threshold &&
		(!j.last.masks.whole || j.isWholeGroup(g.names(g.survivors)))
}

// findMaskedAttempt is like findAttempt, but also checks that the attempt uses secure aggregation
// and has just completed step `s`.
func (h *history) findMaskedAttempt(
	what Record, job string, round uint64, attempt uint32, p phase, s step,
) (*jobHistory, *attemptHistory, error) {
	j, a, err := h.findAttempt(what, job, round, attempt, p)
	switch {
	case err != nil:
		return nil, nil, err
	case a.masks == nil:
		return nil, nil, fmt.Errorf("unexpected \"%v\" record in job %s, whose terms do not enable "+
			"secure aggregation",
			what.Kind(), job)
	}
	return j, a, a.checkStep(what, s)
}

// checkStep returns an error if a record of a masked attempt is out of order. The record is valid
// only directly after step `s` of secure aggregation. For an unmasked attempt, checkStep returns
// nil.
func (a *attemptHistory) checkStep(what Record, s step) error {
	if a.masks == nil || a.masks.step == s {
		return nil
	}
	return a.errorf(what, "the record is out of order; the order in a masked round is: groups, "+
		"sharers, batches, confirmation of survivors, privacy charge, counted groups, close")
}

func (a *attemptHistory) errorf(what Record, format string, args ...any) error {
	return fmt.Errorf("\"%v\" record for round %d of job %s: %w", what.Kind(), a.Round, a.Job,
		fmt.Errorf(format, args...))
}

// checkMinCohort rejects a record of a masked round if the given number of remaining nodes is below
// the minimum cohort.
func (a *attemptHistory) checkMinCohort(what Record, nodes int) error {
	if int64(nodes) < int64(a.MinimumCohort) {
		return a.errorf(what, "the groups have %d nodes, but the minimum cohort is %d",
			nodes, a.MinimumCohort)
	}
	return nil
}

func (h *history) fixGroups(r *GroupsFixed) error {
	j, a, err := h.findMaskedAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen, stepOpened)
	if err != nil {
		return err
	}
	if err := r.Check(a.Cohort, j.terms.Masks); err != nil {
		return a.errorf(r, "%w", err)
	}
	m := a.masks
	m.step, m.places = stepGroups, map[string]memberIndex{}
	for g, members := range r.Members(a.Cohort) {
		for i, node := range members {
			if h.revoked[node] {
				return a.errorf(r, "node %s was revoked", node)
			}
			m.places[node] = memberIndex{g, i}
		}
		m.groups = append(m.groups, groupHistory{members: members,
			threshold: int(r.Groups[g].Threshold)})
	}
	if err := j.enterSets(r); err != nil {
		return a.errorf(r, "%w", err)
	}
	return a.checkMinCohort(r, len(m.places))
}

func (h *history) fixSharers(r *SharersFixed) error {
	j, a, err := h.findMaskedAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen, stepGroups)
	if err != nil {
		return err
	}
	if len(r.Sharers) != len(a.masks.groups) {
		return a.errorf(r, "the record lists %d groups; expected %d", len(r.Sharers), len(a.masks.groups))
	}
	total := 0
	for i, set := range r.Sharers {
		g, n := &a.masks.groups[i], bits.OnesCount64(set)
		switch {
		case bits.Len64(set) > len(g.members):
			return a.errorf(r, "group %d has sharers that are not members of the group", i+1)
		case n > 0 && n < g.threshold:
			return a.errorf(r, "group %d has %d sharers, but its threshold is %d", i+1, n, g.threshold)
		case a.masks.whole && !j.isWholeGroup(g.names(set)):
			return a.errorf(r, "group %d is a fixed set, but some of its members are missing", i+1)
		}
		g.sharers, total = set, total+n
		for _, within := range g.sets {
			if within&^set == 0 {
				j.fixSet(g.names(within))
			}
		}
	}
	a.masks.step, a.goal = stepSharers, total
	return a.checkMinCohort(r, total)
}

// markSurvivors marks the nodes in a batch as survivors of their group.
func (a *attemptHistory) markSurvivors(r *BatchAccepted) error {
	if err := a.checkStep(r, stepSharers); err != nil || a.masks == nil {
		return err
	}
	first := a.masks.places[r.Accepted[0].Node]
	for _, u := range r.Accepted {
		at, ok := a.masks.places[u.Node]
		g := &a.masks.groups[at.group]
		switch {
		case !ok || g.sharers>>at.member&1 == 0:
			return a.errorf(r, "node %s has not shared its secrets", u.Node)
		case at.group != first.group:
			return a.errorf(r, "the batch contains nodes from more than one group")
		}
		g.survivors, g.weight = g.survivors|1<<at.member, g.weight+u.Weight
	}
	return nil
}

// checkViable checks that a masked round had enough usable updates when it stopped accepting more.
// Only groups whose sums can be unmasked are counted. Together, they must have at least as many
// nodes as the minimum cohort.
func (j *jobHistory) checkViable(r *RoundCut) error {
	a, total := j.last, 0
	if err := a.checkStep(r, stepSharers); err != nil || a.masks == nil {
		return err
	}
	for i := range a.masks.groups {
		if g := &a.masks.groups[i]; j.viable(g) {
			total += bits.OnesCount64(g.survivors)
		}
	}
	return a.checkMinCohort(r, total)
}

func (h *history) confirmGroups(r *GroupsConfirmed) error {
	j, a, err := h.findMaskedAttempt(r, r.Job, r.Round, r.Attempt, phaseCut, stepSharers)
	if err != nil {
		return err
	}
	if len(r.Survivors) != len(a.masks.groups) {
		return a.errorf(r, "the record lists %d groups; expected %d",
			len(r.Survivors), len(a.masks.groups))
	}
	a.masks.step, a.count = stepConfirmed, 0
	for i, set := range r.Survivors {
		g := &a.masks.groups[i]
		switch {
		case set == 0:
			continue
		case set != g.survivors:
			return a.errorf(r, "the survivors of group %d differ from the nodes whose updates were accepted",
				i+1)
		case !j.viable(g):
			return a.errorf(r, "group %d has too few survivors, or is a fixed set with missing members", i+1)
		}
		survivors := g.names(set)
		g.confirmed, a.count = true, a.count+len(survivors)
		if a.masks.whole {
			j.fixSet(survivors)
		}
	}
	j.unmasked = true
	return a.checkMinCohort(r, a.count)
}

func (h *history) countGroups(r *GroupsCounted) error {
	_, a, err := h.findMaskedAttempt(r, r.Job, r.Round, r.Attempt, phaseCharged, stepConfirmed)
	if err != nil {
		return err
	}
	a.masks.step, a.count, a.weight = stepCounted, 0, 0
	var leftOut []string
	numbers := r.Groups
	for i, g := range a.masks.groups {
		if len(numbers) == 0 || numbers[0] != uint32(i+1) {
			leftOut = append(leftOut, g.names(g.survivors)...)
			continue
		}
		if !g.confirmed || g.failed {
			return a.errorf(r, "group %d did not confirm its survivors, or its sum failed verification", i+1)
		}
		numbers = numbers[1:]
		a.count, a.weight = a.count+bits.OnesCount64(g.survivors), a.weight+g.weight
	}
	slices.Sort(leftOut)
	if len(numbers) > 0 || !slices.Equal(leftOut, r.LeftOut) {
		return a.errorf(r, "the lists of counted groups and excluded nodes are incorrect or not sorted")
	}
	if err := a.masks.countSets(r); err != nil {
		return a.errorf(r, "%w", err)
	}
	return a.checkMinCohort(r, a.count)
}

// void checks a RoundVoid record, which lets a job continue after an abandoned round whose sum may
// have been unmasked.
func (h *history) void(r *RoundVoid) error {
	j, err := h.idleJob(r.Job)
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	a := j.last
	switch {
	case a == nil || a.masks == nil || a.Round != r.Round || a.Attempt != r.Attempt ||
		j.lastAttempt == 0:
		return fmt.Errorf("round %d attempt %d of job %s is marked void, but only the job's last "+
			"attempt can be void, and only if it was masked and abandoned", r.Round, r.Attempt, r.Job)
	case (a.RoundKind != roundTraining || j.terms.Repeats) && !j.mayRepeat(r):
		return a.errorf(r, "the round cannot be void, because the next round would compute the same "+
			"sum again")
	case r.Skipped == j.unmasked:
		return a.errorf(r, "the void round's \"skipped\" flag is wrong; the flag must be set if and "+
			"only if the round was not charged to the privacy budget")
	case r.Skipped && h.restored == 0 && !j.mayFollowEarlyReplies():
		return a.errorf(r, "the round is marked as skipped, but there was no restore, and no earlier "+
			"attempt in which nodes could have sent their unmask replies")
	}
	j.next, j.lastAttempt, j.unmasked, a.void = j.next+1, 0, false, true
	j.mustFail = a.RoundKind != roundTraining || j.terms.Repeats
	return nil
}

// mayFollowEarlyReplies reports whether the job's last attempt retried a round in which nodes may
// send their unmask replies before the charge.
func (j *jobHistory) mayFollowEarlyReplies() bool {
	a := j.last
	return a.Attempt > 1 && a.RoundKind == roundTraining && !j.terms.Repeats && !j.terms.Protects()
}

// mayRepeat reports whether a later run may recompute the sum of a void round. All of the following
// must be true:
//
//   - The job is recurring.
//   - The job does not use differential privacy.
//   - The round summed over fixed sets of nodes.
//
// The last condition is not checked if a restore from backup lost the round's records
// (RoundVoid.Skipped). The nodes must then check that condition themselves.
func (j *jobHistory) mayRepeat(r *RoundVoid) bool {
	m := j.last.masks
	return j.mayRecur() && !j.terms.Protects() && (r.Skipped || m.inSets && m.whole)
}

// maskingIncident checks an incident whose reason applies only to masked rounds.
func (a *attemptHistory) maskingIncident(r *Incident) error {
	if a.masks == nil {
		return errors.New("the round is not masked")
	}
	if r.Reason != ReasonGroupSum {
		if _, ok := a.masks.places[r.Node]; !ok {
			return errors.New("the node is not in any group")
		}
		return nil
	}
	for i := range a.masks.groups {
		g := &a.masks.groups[i]
		if r.Node == GroupName(i+1) && g.confirmed && !g.failed && a.phase == phaseCharged &&
			a.masks.step == stepConfirmed {
			g.failed = true
			return nil
		}
	}
	return errors.New("the incident does not name a group that is being unmasked")
}
