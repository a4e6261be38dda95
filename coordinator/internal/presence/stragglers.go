package presence

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Bounds on how long a node may go without progress. Within them, the limit is waitFactor times as
// long as the node has worked on the attempt. The longer bounds apply until the minimum cohort has
// responded; they allow time for a router to reboot.
const (
	minStall, maxStall                 = 3 * time.Second, time.Minute
	minStallIfNeeded, maxStallIfNeeded = 30 * time.Second, 5 * time.Minute
)

const (
	// minWait is the minimum time that a round waits for a node, however fast the node was before.
	minWait    = 2 * time.Second
	waitFactor = 4 // a round waits this many times a node's last response time
)

// Step describes one step of an attempt, in which the leader waits for nodes to respond.
type Step struct {
	Attempt attempt.ID
	Kind    choirv1.RoundKind
	Step    choirv1.Step // unspecified in an unmasked round, which has only one step
	// Adopted is true if the round reuses groups that were prepared in the previous round. The
	// nodes have yet to compute their updates, so the step is timed like STEP_KEYS.
	Adopted bool
	// Timed is true if the step started under this leader, so that response times can be measured.
	Timed bool

	Nodes         int // number of nodes
	MinimumCohort int
	Duration      time.Duration // the job's round duration
}

// StepWaiter decides which nodes a step keeps waiting for. Its times are measured from the opening
// of the attempt or, in a masked round, from the start of the step. It is not safe for concurrent
// use.
type StepWaiter struct {
	cohortView
	tracker   *Tracker
	key       attempt.ID
	step      timedStep
	timed     bool          // see Step.Timed
	busy      time.Duration // time that coordinators may need to handle one call per invited node
	duration  time.Duration // the job's round duration
	grouped   bool          // the nodes have computed their updates and are in groups
	adopted   bool          // see Step.Adopted
	allNeeded bool          // every node is needed to reach the minimum cohort

	jobs      map[string]*state.Job
	open      time.Duration // time since the step started
	seenAt    time.Duration // when cohortView was last refreshed
	lastBatch time.Duration
	enough    bool          // the minimum cohort has responded
	enoughAt  time.Duration // when the minimum cohort was reached
}

// BeginStep returns a StepWaiter for a step that is starting.
func (p *Tracker) BeginStep(s Step) *StepWaiter {
	if s.Adopted {
		s.Step = choirv1.Step_STEP_KEYS
	}
	return &StepWaiter{
		tracker: p, key: s.Attempt, step: timedStep{s.Attempt.Job, s.Kind, s.Step}, timed: s.Timed,
		busy: time.Duration(s.Nodes) * NodeLoad, duration: s.Duration,
		grouped: s.Step > choirv1.Step_STEP_KEYS, adopted: s.Adopted,
		allNeeded: s.Nodes <= s.MinimumCohort,
	}
}

// Note records the nodes whose responses have just arrived. The open argument is the time since the
// step started, and the enough argument is true if the minimum cohort has responded.
func (p *StepWaiter) Note(s *state.State, open time.Duration, arrived []string, enough bool) {
	p.jobs, p.open = s.Jobs, open
	if len(arrived) > 0 {
		p.lastBatch = open
	}
	if !p.enough {
		p.enough, p.enoughAt = enough, open
	}
	if p.timed {
		p.tracker.responseTimes.note(s, p.step, arrived, open)
	}
}

// Lost returns a function that reports whether a node has declined, been revoked, or left.
func (p *StepWaiter) Lost(s *state.State) func(node string) bool {
	refuses := p.tracker.Declines.DeclinedFunc(s, p.key, p.declined)
	return func(node string) bool { return refuses(node) || p.isGone(node) }
}

// ShouldStop reports whether the step should stop waiting for the given nodes, because their usual
// response time has passed and none of them is making progress. In that case it also gives them
// more time in the next round.
func (p *StepWaiter) ShouldStop(nodes []string) bool {
	if p.open <= p.limit(nodes) || p.shouldExtend(nodes) {
		return false
	}
	p.tracker.responseTimes.recordTimeout(p.step, nodes, p.open)
	return true
}

// Refresh fetches the status of the nodes from all coordinators. The open argument is how long the
// attempt has been open, and the began argument is the start time of the step.
func (p *StepWaiter) Refresh(
	ctx context.Context, s *state.State, open time.Duration, began time.Time,
) {
	view := p.tracker.surveyCohort(ctx, s, p.key, open)
	p.setView(view, time.Since(began))
}

// limit returns how long the step waits for nodes that show no progress.
func (p *StepWaiter) limit(nodes []string) time.Duration {
	if p.tracker.cfg.Experiment {
		return p.duration
	}
	longest := p.duration
	// these steps send a few kilobytes and need no training
	if p.grouped && p.step.step != choirv1.Step_STEP_INPUT {
		longest = min(longest, maxStall)
	}
	if !p.enough {
		return longest
	}
	limit := p.tracker.responseTimes.waitLimit(p.step, nodes, longest)
	// Excluding a group member wastes its work, so allow it time to find another coordinator.
	if p.grouped || p.adopted {
		limit = min(max(limit, minWait+MoveTime), longest)
	}
	return limit
}

// setView replaces the view of the cohort. It keeps progress that is missing from the new view,
// because the coordinator that observed that progress may have failed.
func (p *StepWaiter) setView(v cohortView, at time.Duration) {
	for name, old := range p.nodes {
		one := v.nodes[name]
		old.Stalled += at - p.seenAt
		if old.hasNewerProgress(one) {
			one.Progress, one.Stalled = old.Progress, old.Stalled
			v.nodes[name] = one
		}
	}
	p.cohortView, p.seenAt = v, at
}

// isHung reports whether a node's external trainer is taking far longer than it did last time.
func (p *StepWaiter) isHung(node string) bool {
	last := p.tracker.responseTimes.of(p.step, node)
	return last > 0 && p.open > max(waitFactor*last, maxStallIfNeeded)
}

// shouldExtend reports whether the attempt should keep waiting for the given nodes beyond their
// usual response time.
func (p *StepWaiter) shouldExtend(nodes []string) bool {
	return p.open-p.lastBatch < p.busy || slices.ContainsFunc(nodes, p.isProgressing)
}

// isGone reports whether a node has left, and is not expected back.
func (p *StepWaiter) isGone(node string) bool {
	return p.nodes[node].Left && !p.isProgressing(node)
}

// isProgressing reports whether a node has made progress recently. Until the minimum cohort has
// responded, work on another job counts as progress, and so does running an external trainer that
// may have hung. For a member of a masking group, work on another job also counts after that point,
// because members are idle between steps and may start other work.
func (p *StepWaiter) isProgressing(node string) bool {
	one := p.nodes[node]
	// If the groups were prepared in the previous round, a member may lose its connection before it
	// has reported any progress. Keep waiting: a new attempt would need that member too, and every
	// node would have to repeat its work.
	if p.adopted && p.allNeeded && p.open < minStallIfNeeded {
		return true
	}
	if one.Progress == nil {
		return false
	}
	own := attempt.Of(one.Progress.Key) == p.key
	// Wait for a node that is busy with another job if that job or this one is a query. A query has
	// no next round that the node could join, and running a query must not make the node miss
	// another job's round.
	if !own && !one.Left && p.open < p.duration && one.Stalled < minStallIfNeeded &&
		(p.jobs[p.key.Job].IsQuery() || p.jobs[one.Progress.Key.GetJob()].IsQuery()) {
		return true
	}
	if p.grouped && own && !p.enough {
		one.Stalled = min(one.Stalled, p.open)
	}
	earned := waitFactor * (p.open - one.Stalled)
	switch stage := one.Progress.Stage; {
	// The node has made no progress since this step started.
	case own && p.enough && p.grouped && one.Stalled > p.open:
		return false
	case !own && p.enough && p.grouped && !one.Left:
		return p.open < p.duration && one.Stalled < minStallIfNeeded
	case !own && (p.enough || one.Left), own && stage == choirv1.Stage_STAGE_TRAINER && p.isHung(node):
		return false
	case !p.enough:
		return one.Stalled < min(max(earned, minStallIfNeeded), maxStallIfNeeded)+p.busy
	case stage == choirv1.Stage_STAGE_UNSPECIFIED,
		stage == choirv1.Stage_STAGE_TRAINER && p.open > waitFactor*p.enoughAt:
		return false
	}
	return one.Stalled < min(max(earned, minStall), maxStall)+p.busy
}
