package masking

import (
	"context"
	"slices"

	choirv1 "choir.example/proto/choir/v1"
)

// Sessions keep two queues for the node. One holds masked updates to upload. The other holds
// declines, which are messages that tell the coordinators that the node has left an attempt.
// Declines are sent with the next poll.

// OnPending sets the function to call when a masked update is queued for upload or a message is
// queued by Decline. The node passes a function that cancels its current poll, so that it handles
// the queued work immediately. The function replaces any earlier one.
func (all *Sessions) OnPending(cancel func()) { all.locked(func() { all.wake = cancel }) }

// AddUpload queues a task for upload. The task's masked payload must already be saved in the
// outbox's spool.
func (all *Sessions) AddUpload(t *choirv1.Task) {
	all.locked(func() {
		others := slices.DeleteFunc(all.waiting,
			func(o *choirv1.Task) bool { return o.Key.Job == t.Key.Job })
		all.waiting = append(others[max(0, len(others)-maxSessions+1):], t)
		all.wake()
	})
	select {
	case all.uploads <- struct{}{}:
	default:
	}
}

// NextUpload returns the oldest task in the upload queue, or nil if the queue is empty. The task
// stays in the queue until Uploaded is called.
func (all *Sessions) NextUpload() (t *choirv1.Task) {
	all.locked(func() {
		if len(all.waiting) > 0 {
			t = all.waiting[0]
		}
	})
	return t
}

// AwaitUpload is like NextUpload, but waits for a task until ctx is done. Only one goroutine may
// wait at a time.
func (all *Sessions) AwaitUpload(ctx context.Context) *choirv1.Task {
	for ctx.Err() == nil {
		if t := all.NextUpload(); t != nil {
			return t
		}
		select {
		case <-all.uploads:
		case <-ctx.Done():
		}
	}
	return nil
}

// Uploaded removes a task from the upload queue.
func (all *Sessions) Uploaded(t *choirv1.Task) {
	all.locked(func() {
		all.waiting = slices.DeleteFunc(all.waiting, func(o *choirv1.Task) bool { return o == t })
	})
}

// Decline queues a message that tells the coordinators that the node has left an attempt. The
// message is sent with the next poll.
func (all *Sessions) Decline(d *choirv1.Decline) {
	all.locked(func() {
		all.declines = append(all.declines[max(0, len(all.declines)-maxSessions+1):], d)
		all.wake()
	})
}

// Declines returns the messages queued by Decline that no coordinator has acknowledged yet.
func (all *Sessions) Declines() (declines []*choirv1.Decline) {
	all.locked(func() { declines = slices.Clone(all.declines) })
	return declines
}

// AckDeclines removes the given messages from the queue that Decline fills. Call it after the poll
// that carried them has succeeded.
func (all *Sessions) AckDeclines(sent []*choirv1.Decline) {
	all.locked(func() {
		all.declines = slices.DeleteFunc(all.declines,
			func(d *choirv1.Decline) bool { return slices.Contains(sent, d) })
	})
}
