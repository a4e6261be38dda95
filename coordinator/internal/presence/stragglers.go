package presence

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A node may stall for waitFactor times as long as it has worked on the attempt, within these
// bounds. The longer ones hold while the minimum cohort is missing; they let a router reboot.
const (
	minStall, maxStall                 = 3 * time.Second, time.Minute
	minStallIfNeeded, maxStallIfNeeded = 30 * time.Second, 5 * time.Minute
)

const (
	// minWait is the least time that a round waits for a node, however fast it was before.
	minWait    = 2 * time.Second
	waitFactor = 4 // a round waits this many times a node's last response time
)

// Step describes one step of an attempt, which waits for answers of nodes.
type Step struct {
	Attempt attempt.ID
	Kind    choirv1.RoundKind
	Step    choirv1.Step // unspecified in a plain round, which has only one
	// Adopted says that the nodes are in groups but have yet to do the task, as in the step keys.
	Adopted bool
	// Timed says that the step began under this leader, so response times can be measured.
	Timed bool

	Nodes         int // number of nodes
	MinimumCohort int
	Duration      time.Duration // the job's
}

// StepWaiter decides for which nodes a step goes on waiting. Its times count from the attempt's
// opening, or from the beginning of a masked round's step. Only one goroutine may use it.
type StepWaiter struct {
	cohortView
	tracker   *Tracker
	key       attempt.ID
	step      timedStep
	timed     bool          // see Step
	busy      time.Duration // how long coordinators may need for a call of each invited node
	duration  time.Duration // the job's
	grouped   bool          // the nodes have done the task, and are in groups
	adopted   bool          // they are in groups before they have done it
	allNeeded bool          // they are no more than the minimum cohort

	jobs      map[string]*state.Job
	open      time.Duration // now
	seenAt    time.Duration // of the view
	lastBatch time.Duration
	enough    bool          // the minimum cohort has answered
	enoughAt  time.Duration // since then
}

// BeginStep begins the waiting for a step.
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

// Note records the time since the step began, the nodes whose answers have just arrived, and
// whether the minimum cohort has answered.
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

// ShouldStop reports whether the step should stop waiting for some nodes: the time that they
// usually need is over, and none makes progress. If so, they get more time in the next round.
func (p *StepWaiter) ShouldStop(nodes []string) bool {
	if p.open <= p.limit(nodes) || p.shouldExtend(nodes) {
		return false
	}
	p.tracker.responseTimes.recordTimeout(p.step, nodes, p.open)
	return true
}

// Refresh asks all coordinators about the nodes. The attempt has been open for the given time, and
// the step began at the given moment.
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
	if p.grouped && p.step.step != choirv1.Step_STEP_INPUT { // a few kilobytes, and no work
		longest = min(longest, maxStall)
	}
	if !p.enough {
		return longest
	}
	limit := p.tracker.responseTimes.waitLimit(p.step, nodes, longest)
	// A member's work is lost if it is left out, so it gets time to find another coordinator.
	if p.grouped || p.adopted {
		limit = min(max(limit, minWait+MoveTime), longest)
	}
	return limit
}

// setView takes a new view. It remembers progress that the view lacks, because the coordinator that
// knew of it may have failed.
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

// isHung reports whether a node's trainer takes far longer than before.
func (p *StepWaiter) isHung(node string) bool {
	last := p.tracker.responseTimes.of(p.step, node)
	return last > 0 && p.open > max(waitFactor*last, maxStallIfNeeded)
}

// shouldExtend reports whether the attempt should go on for some nodes beyond the usual time.
func (p *StepWaiter) shouldExtend(nodes []string) bool {
	return p.open-p.lastBatch < p.busy || slices.ContainsFunc(nodes, p.isProgressing)
}

// isGone reports whether a node has left, and is not expected back.
func (p *StepWaiter) isGone(node string) bool {
	return p.nodes[node].Left && !p.isProgressing(node)
}

// isProgressing reports whether a node has made progress lately. While the minimum cohort is
// missing, work for another job counts, and so does an external trainer, which may hang. A member
// of a group has had nothing to do before the step, and may have taken up another job meanwhile.
func (p *StepWaiter) isProgressing(node string) bool {
	one := p.nodes[node]
	// A line may be cut before a member of an adopted group has told of its progress. Another attempt
	// would have to wait for that member, too, and all would work again.
	if p.adopted && p.allNeeded && p.open < minStallIfNeeded {
		return true
	}
	if one.Progress == nil {
		return false
	}
	own := attempt.Of(one.Progress.Key) == p.key
	// A query has no next round for a busy node, and must not cost a node its place in another round.
	if !own && !one.Left && p.open < p.duration && one.Stalled < minStallIfNeeded &&
		(p.jobs[p.key.Job].IsQuery() || p.jobs[one.Progress.Key.GetJob()].IsQuery()) {
		return true
	}
	if p.grouped && own && !p.enough {
		one.Stalled = min(one.Stalled, p.open)
	}
	earned := waitFactor * (p.open - one.Stalled)
	switch stage := one.Progress.Stage; {
	case own && p.enough && p.grouped && one.Stalled > p.open: // that was an earlier step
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
