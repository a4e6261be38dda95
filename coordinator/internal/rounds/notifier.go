package rounds

import (
	"maps"
	"sync"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Notifier wakes the polls that a coordinator holds. The zero value is ready.
type Notifier struct {
	mu   sync.Mutex // guards next
	next chan struct{}
}

// Changed returns a channel that the next Notify closes. Call it before looking for changes.
func (n *Notifier) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next == nil {
		n.next = make(chan struct{})
	}
	return n.next
}

// Notify wakes all who wait.
func (n *Notifier) Notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next != nil {
		close(n.next)
		n.next = nil
	}
}

// ShouldNotify reports whether a change of the state can end a poll or an exchange. Batches and
// enrolments cannot, and in a large fleet they are nearly all changes.
func ShouldNotify(old, now *state.State) bool {
	sameRound := func(a, b *state.Job) bool {
		return a.Attempts() == b.Attempts() && isCollecting(a) == isCollecting(b) &&
			maskedStep(a) == maskedStep(b) && failedGroups(a) == failedGroups(b)
	}
	sameList := func(a, b []state.Release) bool { // states share what has not changed
		return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
	}
	return len(old.Orders) != len(now.Orders) || !maps.EqualFunc(old.Jobs, now.Jobs, sameRound) ||
		!maps.EqualFunc(old.Releases, now.Releases, sameList)
}

// isCollecting reports whether a job has a round that takes updates.
func isCollecting(j *state.Job) bool {
	r := j.Active()
	return r != nil && r.Phase == state.PhaseOpen && !j.Ended()
}

// maskedStep returns the step of a job's open masked round, if it has one.
func maskedStep(j *state.Job) choirv1.Step {
	if r := j.Active(); r != nil && r.Masks != nil {
		return r.Masks.Step
	}
	return choirv1.Step_STEP_UNSPECIFIED
}
