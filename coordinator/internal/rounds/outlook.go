package rounds

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Outlook says when a running job trains next, and what keeps it or its nodes from training. It
// leaves out what ends by itself, such as a node's preparation, its rest or its other work. Lists
// of nodes are sorted.
type Outlook struct {
	NextRun int64 // as Rounds.NextRun

	// Excluded has the nodes that cannot train for the job, or do not, with their public reasons.
	// A spent privacy budget is planned, and does not count.
	Excluded []*choirv1.NodeDecline
	// WithoutSet has the other nodes that get no fixed set unless an operator regroups the job.
	WithoutSet []string
	// Exposed has the nodes that get no set even then, because the other nodes' plain reports could
	// be subtracted from its sum.
	Exposed []string

	// Available nodes can take part in the next round, which needs Needed. Both are 0 if the job
	// waits for no round, as while it rests.
	Available, Needed int
	// WholeSets says that Available counts only the members of complete fixed sets, which the
	// next round or the run's evaluation needs.
	WholeSets bool
	// Missing has the nodes that the job may invite, but that are away or cannot take part.
	Missing []string

	Budget string // why the privacy budget allows no further round
	Update string // as Rounds.WhyHeldByUpdate
	Quorum string // as Rounds.WhyNoQuorum
	NoSet  string // why a masked job's nodes can form no first set
}

// Outlook asks all coordinators about a running job's nodes.
func (rs *Rounds) Outlook(ctx context.Context, s *state.State, j *state.Job) Outlook {
	spec, today := j.MustSpec(), rs.Today(s)
	all := rs.Survey(ctx, s, j, SeenWindow(spec))
	o := Outlook{NextRun: rs.NextRun(ctx, s, j), Excluded: rs.excluded(ctx, s, j, all),
		Budget: today.BudgetSpent(j), Update: rs.WhyHeldByUpdate(ctx, s, j),
		Quorum: rs.WhyNoQuorum(ctx, s, j)}
	newcomers, moved, exposed := withoutSet(s, j, all,
		slices.Concat(o.Excluded, LeftOut(today, spec, all)))
	o.WithoutSet, o.Exposed = slices.Sorted(slices.Values(slices.Concat(newcomers, moved))), exposed
	if j.Declared().NeedsSets() && len(j.Fixed) == 0 {
		o.NoSet = whyNoSet(s, j, spec)
	}
	o.countNodes(today, j, all)
	return o
}

func (rs *Rounds) excluded(
	ctx context.Context, s *state.State, j *state.Job, all presence.Statuses,
) (out []*choirv1.NodeDecline) {
	spec, failing := j.MustSpec(), rs.failing(ctx, s, j)
	for _, name := range s.Eligible(spec) {
		one, heard := all[name]
		reason := cmp.Or(exclusionReason(spec, one), failing[name])
		if heard && reason != nil && !one.Preparing && !one.Spent {
			out = append(out, presence.NodeDecline(name, reason))
		}
	}
	return out
}

// A node is failing if the job's last training rounds have all invited it, and none has its
// update. One such round is normal, as when the node is stopped.
const minMissedRounds, maxMissedRounds = 2, 3

// failing returns the failing nodes with their reasons. Unlike unfit nodes, they are invited again
// and again. A job with a goal does not wait for all, so there only a node that declines counts.
func (rs *Rounds) failing(
	ctx context.Context, s *state.State, j *state.Job,
) map[string]*reasons.Reason {
	var last []*state.Round // newest first
	for _, r := range slices.Backward(j.Rounds) {
		if len(last) == maxMissedRounds {
			break
		}
		if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.Phase == state.PhaseClosed {
			last = append(last, r)
		}
	}
	if len(last) < minMissedRounds {
		return nil
	}
	nodes := slices.Clone(last[0].Cohort)
	for _, r := range last {
		nodes = slices.DeleteFunc(nodes, func(n string) bool { return !r.Invites(n) || accepted(r, n) })
	}
	if len(nodes) == 0 {
		return nil
	}
	// Coordinators keep only a node's latest decline, which may be of a later round.
	declined := rs.presence.Declined(ctx, s, attempt.Of(last[0].Key(j.Name)))
	maps.Copy(declined, rs.presence.Declined(ctx, s, attempt.Of(j.Current().Key(j.Name))))
	failing, waitsForAll := map[string]*reasons.Reason{}, j.MustSpec().Goal == 0
	for _, name := range nodes {
		if why, ok := declined[name]; ok || waitsForAll {
			failing[name] = cmp.Or(why,
				reasons.Plain("it sent no update in the last training rounds"))
		}
	}
	return failing
}

// countNodes sets Available, Needed, WholeSets and Missing. A masked job trains without complete
// sets, but it cannot evaluate its model, and so cannot release it.
func (o *Outlook) countNodes(s *state.State, j *state.Job, all presence.Statuses) {
	spec := j.MustSpec()
	_, kind, more := j.Next(spec)
	var available []string
	seen := 0
	for _, name := range s.Eligible(spec) {
		one, heard := all[name]
		hasBudget, _ := s.Nodes[name].Budget(spec, kind)
		fit := exclusionReason(spec, one) == nil || one.Preparing
		able := fit && hasBudget && overBudget(s, spec, name) == ""
		busy := addCompetingJobs(s, "", map[string]bool{}, worksFor(name)) // for any job
		if able && heard {
			seen++
		}
		if able && (all.Present(name) || one.Resting || busy) {
			available = append(available, name)
		} else {
			o.Missing = append(o.Missing, name)
		}
	}
	minCohort, barred := int(spec.MinimumCohort), s.Successors(j)
	whole := countInWhole(j.Fixed, j.SmallestSet(), available,
		func(n string) bool { return !barred[n] })
	evaluates := j.Declared().NodesEvaluate && jobspec.Publishes(spec)
	needsSets := len(j.Fixed) > 0 && (more && len(nextWholeSets(j)) > 0 ||
		evaluates && (more || j.Active() != nil && j.Active().Number <= spec.Rounds))
	switch {
	case needsSets && whole < minCohort:
		o.Available, o.Needed, o.WholeSets = whole, minCohort, true
	case more && spec.Goal == 0:
		o.Available, o.Needed = len(available), max(minCohort, requiredPresent(spec, seen))
	case more:
		o.Available, o.Needed = len(available), minCohort
	}
}
