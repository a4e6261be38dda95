package masking

import (
	"context"
	"slices"

	choirv1 "choir.example/proto/choir/v1"
)

// The Sessions type keeps two queues for the node. One holds masked updates to upload. The other
// holds "decline" messages, which tell the coordinators that the node has left an attempt. These
// messages are sent with the next poll.

// OnPending sets a callback, replacing any earlier one. The callback runs whenever a masked update
// or a "decline" message is queued. The node uses it to cancel its current poll, so that it can
// handle the queued work immediately.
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

// AckDeclines removes the given messages from the queue of declined attempts (see Decline). Call it
// after a poll has delivered the messages.
func (all *Sessions) AckDeclines(sent []*choirv1.Decline) {
	all.locked(func() {
		all.declines = slices.DeleteFunc(all.declines,
			func(d *choirv1.Decline) bool { return slices.Contains(sent, d) })
	})
}
