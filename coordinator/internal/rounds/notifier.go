package rounds

import (
	"maps"
	"sync"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Notifier wakes up the long polls that are waiting at a coordinator. The zero value is ready to
// use.
type Notifier struct {
	mu   sync.Mutex // guards next
	next chan struct{}
}

// Changed returns a channel that is closed by the next call to Notify. To avoid missing a
// notification, get the channel first and only then check the condition that you are waiting for.
func (n *Notifier) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next == nil {
		n.next = make(chan struct{})
	}
	return n.next
}

// Notify wakes up all waiters.
func (n *Notifier) Notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next != nil {
		close(n.next)
		n.next = nil
	}
}

// ShouldNotify reports whether a change to the replicated state should wake up the nodes that are
// waiting in a poll or in a step of a masked round. It returns false if the change only enrols a
// node or commits a batch of updates. In a large federation, nearly all changes are of these two
// kinds.
func ShouldNotify(old, now *state.State) bool {
	sameRound := func(a, b *state.Job) bool {
		return a.Attempts() == b.Attempts() && isCollecting(a) == isCollecting(b) &&
			maskedStep(a) == maskedStep(b) && failedGroups(a) == failedGroups(b) &&
			hasNextGroups(a) == hasNextGroups(b) &&
			(!isCollecting(a) || a.Active().Invited == b.Active().Invited)
	}
	// A new state shares its unchanged slices with the previous state, so comparing their lengths
	// and addresses is enough.
	sameList := func(a, b []state.Release) bool {
		return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
	}
	return len(old.Orders) != len(now.Orders) || !maps.EqualFunc(old.Jobs, now.Jobs, sameRound) ||
		!maps.EqualFunc(old.Releases, now.Releases, sameList)
}

// isCollecting reports whether a job has a round that is accepting updates.
func isCollecting(j *state.Job) bool {
	r := j.Active()
	return r != nil && r.Phase == state.PhaseOpen && !j.Ended()
}

// hasNextGroups reports whether a job's active round has prepared the next round's groups.
func hasNextGroups(j *state.Job) bool {
	r := j.Active()
	return r != nil && r.Masks != nil && !r.Masks.Ahead.IsZero()
}

// maskedStep returns the current step of a job's active masked round, or STEP_UNSPECIFIED if there
// is no such round.
func maskedStep(j *state.Job) choirv1.Step {
	if r := j.Active(); r != nil && r.Masks != nil {
		return r.Masks.Step
	}
	return choirv1.Step_STEP_UNSPECIFIED
}
