package rounds

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Outlook describes when a running job trains next, and what prevents the job or its nodes from
// training. It omits temporary causes, such as a node that is preparing, outside its training hours
// or busy with another job. All lists of nodes are sorted.
type Outlook struct {
	// NextRun is the start of an idle recurring job's next run, in Unix milliseconds. It is 0 if
	// the job is not idle.
	NextRun int64

	// Excluded lists the nodes that cannot train for the job or have repeatedly sent no update,
	// with any reasons that they have given. Nodes that have spent their privacy budget are
	// omitted, because stopping them is the purpose of the budget.
	Excluded []*choirv1.NodeDecline
	// Membership is zero if the job has no fixed sets, or is about to dissolve them. Its Joins omit
	// the nodes in Excluded.
	Membership Membership
	// LacksSets is true if too few fixed sets are complete for the next round or release.
	LacksSets bool
	// Exposed lists the nodes that cannot safely join a fixed set, even after `choir job regroup`.
	// Such a node would be in a set with nodes that have already sent their values unmasked.
	// Subtracting those values from the set's sum would reveal the node's own values.
	Exposed []string
	// BesideLocal is true if the exposed nodes cannot train either; see State.LocalAmongOthers.
	BesideLocal bool

	// Available is the number of nodes that can participate in the next round, and Needed is the
	// number that the round requires. Both are 0 if no round is pending, for example between the
	// runs of a recurring job.
	Available, Needed int
	// Missing lists the nodes that the job may invite but that are offline or cannot participate.
	Missing []string
	// Parties is the number of nodes that the job's first round waits for, or 0 after that round.
	// Joined is the number of nodes that can participate.
	Parties, Joined int

	// Budget explains why the privacy budget allows no further round. It is empty if a round is
	// allowed.
	Budget string
	// Update is a message that says why a pending change to the job's settings blocks the next
	// round. It is empty if nothing is blocked.
	Update *reasons.Reason
	// Quorum explains why the job stays idle after too few nodes evaluated its last run. It is
	// nil in all other cases. See Rounds.WhyNoQuorum.
	Quorum *reasons.Reason
	// NoSet explains why a masked job's nodes cannot form their first fixed set. It is empty if
	// they can.
	NoSet string
	// Devices explains why a device job has too few devices. It is empty if waiting is likely to help.
	Devices string
}

// Outlook returns the Outlook of a running job. It fetches the nodes' status from all coordinators.
func (rs *Rounds) Outlook(ctx context.Context, s *state.State, j *state.Job) Outlook {
	if j.Declared().Devices { // no device is expected, so none is missing or excluded
		return Outlook{NextRun: rs.NextRun(s, j), Update: rs.WhyHeldByUpdate(s, j),
			Devices: rs.whyTooFewDevices(ctx, s, j)}
	}
	spec, today := j.MustSpec(), rs.Today(s)
	all := rs.presence.Survey(ctx, s, j.Name, SeenWindow(spec))
	o := Outlook{NextRun: rs.NextRun(s, j), Excluded: rs.excluded(ctx, s, j, all),
		Budget: today.BudgetSpent(j), Update: rs.WhyHeldByUpdate(s, j),
		Quorum: rs.WhyNoQuorum(ctx, s, j)}
	newcomers, moved, exposed := withoutSet(s, j, all,
		slices.Concat(o.Excluded, LeftOut(today, spec, all)))
	o.Exposed = exposed
	if local := s.LocalAmongOthers(); len(local) > 0 {
		outside := slices.DeleteFunc(s.Eligible(spec),
			func(node string) bool { return local[node] })
		o.BesideLocal = len(outside) < j.SmallestSet()
	}
	if j.Declared().NeedsSets() && len(j.Fixed) == 0 {
		o.NoSet = whyNoSet(s, j, spec)
	}
	available := o.countNodes(today, j, all)
	if len(j.Fixed) > 0 && j.Regroups == 0 {
		there := setOf(available)
		o.Membership = membershipOf(s, j, func(node string) bool { return there[node] })
		o.Membership.Joins = slices.DeleteFunc(slices.Concat(newcomers, moved),
			func(node string) bool { return slices.Contains(o.Membership.Replaced, node) })
		slices.Sort(o.Membership.Joins)
		o.LacksSets = lacksSets(s, j, available)
	}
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

// A node is failing if it was invited to each of the job's last three training rounds and
// contributed an update to none. If the job has had only two rounds, these two suffice. Missing a
// single round is normal, for example when the node is stopped.
const minMissedRounds, maxMissedRounds = 2, 3

// failing returns the nodes that were invited to the job's last few training rounds but sent no
// update, with their reasons. Such nodes keep being invited, because they have not reported that
// they cannot participate.
//
// If the job sets a goal (a number of updates), its rounds do not wait for all invited nodes, so
// missing a round is normal. For such a job, only nodes that have declined their task are listed.
func (rs *Rounds) failing(
	ctx context.Context, s *state.State, j *state.Job,
) map[string]*reasons.Reason {
	var last []*state.Round // the latest closed training rounds, newest first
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
	// Coordinators keep only a node's latest reason for declining a task. That task may belong to
	// the last closed round or to the current attempt, so look up both.
	declined := rs.presence.Declined(ctx, s, attempt.Of(last[0].Key(j.Name)))
	maps.Copy(declined, rs.presence.Declined(ctx, s, attempt.Of(j.Current().Key(j.Name))))
	failing, waitsForAll := map[string]*reasons.Reason{}, j.MustSpec().Goal == 0
	for _, name := range nodes {
		if why, ok := declined[name]; ok || waitsForAll {
			failing[name] = cmp.Or(why,
				reasons.Plain("the node sent no update in the last few training rounds"))
		}
	}
	return failing
}

// countNodes sets the fields that count or list the nodes a job needs, and returns the available
// nodes.
func (o *Outlook) countNodes(s *state.State, j *state.Job, all presence.Statuses) []string {
	spec := j.MustSpec()
	_, _, more := j.Next(spec)
	available, missing, seen := availableNodes(s, j, all)
	o.Missing, o.Parties, o.Joined = missing, awaitedParties(j), len(available)
	minCohort := fewestNodes(j, spec)
	switch {
	case more && spec.Goal == 0:
		o.Available, o.Needed = len(available), max(minCohort, requiredPresent(spec, seen))
	case more:
		o.Available, o.Needed = len(available), minCohort
	}
	return available
}

// availableNodes splits a job's eligible nodes by whether they can participate, now or after a
// temporary delay. `seen` counts the recently seen nodes that could participate if online.
func availableNodes(
	s *state.State, j *state.Job, all presence.Statuses,
) (available, missing []string, seen int) {
	spec := j.MustSpec()
	_, kind, _ := j.Next(spec)
	for _, name := range s.Eligible(spec) {
		one, heard := all[name]
		hasBudget, _ := s.Nodes[name].Budget(spec, kind)
		fit := exclusionReason(spec, one) == nil || one.Preparing
		able := fit && hasBudget && overBudget(s, spec, name) == ""
		// A node that is working on a round of any job is treated as available, even if it has not
		// called recently.
		busy := addCompetingJobs(s, "", map[string]bool{}, worksFor(name))
		if able && heard {
			seen++
		}
		if able && (all.Present(name) || one.Resting || busy) {
			available = append(available, name)
		} else {
			missing = append(missing, name)
		}
	}
	return available, missing, seen
}
