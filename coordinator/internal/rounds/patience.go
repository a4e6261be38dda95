package rounds

import (
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	choirv1 "choir.example/proto/choir/v1"
)

// LongestAttempt bounds an attempt of a job that names no duration. A line of 64 kbit/s carries 57
// MB in that time.
const LongestAttempt = 2 * time.Hour

// A node may stall for waitFactor times as long as it has worked on the attempt, within these
// bounds. The longer ones hold while the minimum cohort is missing; they let a router reboot.
const (
	leastStall, mostStall             = 3 * time.Second, time.Minute
	leastStallNeeded, mostStallNeeded = 30 * time.Second, 5 * time.Minute
)

// patience decides for which nodes an open attempt goes on waiting. Its times count from the
// attempt's opening, or from the beginning of a masked round's step.
type patience struct {
	cohortView
	key       attempt.ID
	busy      time.Duration                   // how long coordinators may need for a call of each invited node
	lastTime  func(node string) time.Duration // that it needed; 0 if unknown
	duration  time.Duration                   // the job's
	grouped   bool                            // the nodes have done the task, and are in groups
	adopted   bool                            // they are in groups before they have done it
	allNeeded bool                            // they are no more than the minimum cohort

	open      time.Duration // now
	seenAt    time.Duration // of the view
	lastBatch time.Duration
	enough    bool          // the minimum cohort has answered
	enoughAt  time.Duration // since then
}

// note records the time, whether a batch came, and whether the minimum cohort has answered.
func (p *patience) note(open time.Duration, batch, enough bool) {
	p.open = open
	if batch {
		p.lastBatch = open
	}
	if !p.enough {
		p.enough, p.enoughAt = enough, open
	}
}

// see takes a new view. It remembers progress that the view lacks, because the coordinator that knew
// of it may have failed.
func (p *patience) see(v cohortView, at time.Duration) {
	for name, old := range p.nodes {
		one := v.nodes[name]
		old.Stalled += at - p.seenAt
		if old.knowsProgressBetter(one) {
			one.Progress, one.Stalled = old.Progress, old.Stalled
			v.nodes[name] = one
		}
	}
	p.cohortView, p.seenAt = v, at
}

// hangs reports whether a node's trainer takes far longer than before.
func (p *patience) hangs(node string) bool {
	last := p.lastTime(node)
	return last > 0 && p.open > max(waitFactor*last, mostStallNeeded)
}

// lasts reports whether the attempt should go on for some nodes beyond the usual time.
func (p *patience) lasts(nodes []string) bool {
	return p.open-p.lastBatch < p.busy || slices.ContainsFunc(nodes, p.advances)
}

// isGone reports whether a node has left, and is not expected back.
func (p *patience) isGone(node string) bool { return p.nodes[node].Left && !p.advances(node) }

// advances reports whether a node has made progress lately. While the minimum cohort is missing, work
// for another job counts, and so does an external trainer, which may hang. A member of a group
// has had nothing to do before the step, and may have taken up another job meanwhile.
func (p *patience) advances(node string) bool {
	one := p.nodes[node]
	// A line may be cut before a member of an adopted group has told of its progress. Another attempt
	// would have to wait for that member, too, and all would work again.
	if p.adopted && p.allNeeded && p.open < leastStallNeeded {
		return true
	}
	if one.Progress == nil {
		return false
	}
	own := attempt.Of(one.Progress.Key) == p.key
	if p.grouped && own && !p.enough {
		one.Stalled = min(one.Stalled, p.open)
	}
	earned := waitFactor * (p.open - one.Stalled)
	switch stage := one.Progress.Stage; {
	case own && p.enough && p.grouped && one.Stalled > p.open: // that was an earlier step
		return false
	case !own && p.enough && p.grouped && !one.Left:
		return p.open < p.duration && one.Stalled < leastStallNeeded
	case !own && (p.enough || one.Left), own && stage == choirv1.Stage_STAGE_TRAINER && p.hangs(node):
		return false
	case !p.enough:
		return one.Stalled < min(max(earned, leastStallNeeded), mostStallNeeded)+p.busy
	case stage == choirv1.Stage_STAGE_UNSPECIFIED,
		stage == choirv1.Stage_STAGE_TRAINER && p.open > waitFactor*p.enoughAt:
		return false
	}
	return one.Stalled < min(max(earned, leastStall), mostStall)+p.busy
}
