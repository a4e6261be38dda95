package presence

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// These constants limit how long a round waits for a node that has stopped making progress. The
// wait is the time that the node has already worked on the attempt, multiplied by waitFactor. It is
// normally kept between minStall and maxStall. Until the minimum cohort has responded, the longer
// limits minStallIfNeeded and maxStallIfNeeded apply instead. They leave time for the node's router
// to reboot.
const (
	minStall, maxStall                 = 3 * time.Second, time.Minute
	minStallIfNeeded, maxStallIfNeeded = 30 * time.Second, 5 * time.Minute
)

const (
	// minWait is the minimum time that a round waits for a node, however fast the node was before.
	minWait = 2 * time.Second
	// waitFactor multiplies a node's last response time to give the time that a round waits for the
	// node.
	waitFactor = 4
)

// Step describes one step of an attempt, in which the leader waits for nodes to respond.
type Step struct {
	Attempt attempt.ID
	Kind    choirv1.RoundKind
	// Step is the step of the secure aggregation protocol. It is STEP_UNSPECIFIED in a round
	// without secure aggregation, which has only one step.
	Step choirv1.Step
	// Adopted is true if a masked round reuses the keys and groups that the nodes prepared during
	// the previous round. Such a round skips the key exchange (STEP_KEYS), during which nodes
	// normally train. They train during this step instead, so it gets the time limits of the key
	// exchange.
	Adopted bool
	// Timed is true if the nodes' response times should be recorded. The times are accurate only if
	// the step started under the current leader.
	Timed bool

	Nodes         int // number of nodes that are asked to respond
	MinimumCohort int
	Duration      time.Duration // the job's round duration
}

// StepWaiter decides how long the leader keeps waiting for each node in one step of a round. A
// masked round has several steps, and times are measured from the start of the current one. Other
// rounds have a single step, which starts when the attempt opens. A StepWaiter is not safe for
// concurrent use.
type StepWaiter struct {
	cohortView
	tracker *Tracker
	key     attempt.ID
	step    timedStep
	timed   bool // see Step.Timed
	// `busy` is extra time that is added to each node's time limit. It allows for the time that the
	// coordinators need to handle one call from every node in the step.
	busy     time.Duration
	duration time.Duration // the job's round duration
	// grouped is true in the later steps of a masked round, when the nodes have computed their
	// updates and have been assigned to groups.
	grouped bool
	adopted bool // see Step.Adopted
	// allNeeded is true if the minimum cohort can be reached only if every node responds.
	allNeeded bool

	jobs map[string]*state.Job
	open time.Duration // time since the step started
	// seenAt is when the nodes' statuses were last fetched, measured from the start of the step.
	seenAt    time.Duration
	lastBatch time.Duration
	enough    bool // true once the minimum cohort has responded
	// enoughAt is the time from the start of the step until the minimum cohort had responded.
	enoughAt time.Duration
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

// Note records the nodes whose responses have just arrived. `open` is the time since the step
// started. `enough` is true if the minimum cohort has responded.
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

// ShouldStop reports whether the leader should stop waiting for the given nodes in this step. This
// is the case if their usual response time has passed and none of them is making progress. Before
// returning true, it raises their recorded response times, so that the next round waits longer for
// them.
func (p *StepWaiter) ShouldStop(nodes []string) bool {
	if p.open <= p.limit(nodes) || p.shouldExtend(nodes) {
		return false
	}
	p.tracker.responseTimes.recordTimeout(p.step, nodes, p.open)
	return true
}

// Refresh fetches the status of the nodes from all coordinators. `open` is the time since the
// attempt was opened, and `began` is the start time of the step.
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
	// Use a shorter time limit for the later steps of a masked round. They involve no training and
	// send only a few kilobytes. The exception is STEP_INPUT, in which nodes upload their updates.
	if p.grouped && p.step.step != choirv1.Step_STEP_INPUT {
		longest = min(longest, maxStall)
	}
	if !p.enough {
		return longest
	}
	limit := p.tracker.responseTimes.waitLimit(p.step, nodes, longest)
	// If a member of a masking group is dropped, the work that it has done is wasted. Wait at least
	// long enough for it to switch to another coordinator, in case its current one has failed.
	if p.grouped || p.adopted {
		limit = min(max(limit, minWait+MoveTime), longest)
	}
	return limit
}

// setView stores newly fetched statuses of the attempt's nodes. A new status may show less progress
// than the previous one, because the coordinator that saw the progress may have failed. In that
// case setView keeps the previously known progress.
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

// isProgressing reports whether a node has made progress recently, and is therefore worth waiting
// for.
//
// Until the minimum cohort has responded, work on another job also counts as progress. So does an
// external trainer that is still running, unless it takes far longer than it did last time.
//
// For a member of a masking group, work on another job counts even after the minimum cohort has
// responded. Members are idle between steps, so they may start other work.
func (p *StepWaiter) isProgressing(node string) bool {
	one := p.nodes[node]
	// Keep waiting even if the node has reported no progress, since it may have lost its
	// connection. This round reuses masking groups from the previous round and needs every node. A
	// new attempt would still need this node, and all other nodes would have to repeat their work.
	if p.adopted && p.allNeeded && p.open < minStallIfNeeded {
		return true
	}
	if one.Progress == nil {
		return false
	}
	own := attempt.Of(one.Progress.Key) == p.key
	// The node is busy with another job. Keep waiting for it in two cases:
	//
	//   - This job is a query. A query has only one round, so the node cannot contribute later.
	//   - The other job is a query. Answering a query must not make the node miss this round.
	if !own && !one.Left && p.open < p.duration && one.Stalled < minStallIfNeeded &&
		(p.jobs[p.key.Job].IsQuery() || p.jobs[one.Progress.Key.GetJob()].IsQuery()) {
		return true
	}
	if p.grouped && own && !p.enough {
		one.Stalled = min(one.Stalled, p.open)
	}
	earned := waitFactor * (p.open - one.Stalled)
	switch stage := one.Progress.Stage; {
	// Give up on this node: it has made no progress since this step of the masked round started,
	// and the minimum cohort has already responded.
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
