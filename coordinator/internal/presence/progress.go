package presence

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// taskProgress is how far a node is with its latest task, as one coordinator knows it.
type taskProgress struct {
	last     *choirv1.Progress // nil before the first task; never changed in place
	advanced time.Time
	received uint64 // most bytes of the update that this coordinator has had
}

// begin starts anew if the attempt is another than before.
func (t *taskProgress) begin(key *choirv1.RoundKey, now time.Time) {
	if t.last == nil || attempt.Of(t.last.Key) != attempt.Of(key) {
		own := &choirv1.RoundKey{Job: printable(key.GetJob()), Round: key.GetRound(),
			Attempt: key.GetAttempt()}
		*t = taskProgress{last: &choirv1.Progress{Key: own}, advanced: now}
	}
}

func (t *taskProgress) set(p *choirv1.Progress, advanced bool, now time.Time) {
	t.last = &choirv1.Progress{Key: t.last.Key, Stage: p.Stage, Done: min(p.Done, p.Total),
		Total: p.Total}
	if advanced {
		t.advanced = now
	}
}

// recordPoll records what a node says in a poll. A node that computes advances as long as it says
// so. Whether an upload advances, the receiving coordinator knows.
func (t *taskProgress) recordPoll(p *choirv1.Progress, now time.Time) {
	t.begin(p.Key, now)
	switch same := p.Stage == t.last.Stage; p.Stage {
	case choirv1.Stage_STAGE_COMPUTING, choirv1.Stage_STAGE_TRAINER:
		t.set(p, true, now)
	case choirv1.Stage_STAGE_DOWNLOADING:
		t.set(p, !same || p.Done != t.last.Done, now)
	case choirv1.Stage_STAGE_UPLOADING:
		if t.received == 0 {
			t.set(p, !same, now)
		}
	}
}

// at returns the progress and the time since it advanced.
func (t *taskProgress) at(now time.Time) (*choirv1.Progress, time.Duration) {
	if t.last == nil {
		return nil, 0
	}
	return t.last, max(now.Sub(t.advanced), 0)
}

// NoteReceived records a chunk of an upload. Bytes that came before are no progress.
func (p *Tracker) NoteReceived(node string, upload *choirv1.Progress) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.recordOf(node).task
	t.begin(upload.Key, now)
	t.set(upload, upload.Done > t.received, now)
	t.received = max(t.received, upload.Done)
}

// NoteWait records that this coordinator makes an upload wait. That is not held against the node.
func (p *Tracker) NoteWait(node string, upload *choirv1.Progress) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.recordOf(node).task
	t.begin(upload.Key, now)
	t.set(upload, true, now)
	t.received = upload.Done
}

// maxSlowNodes is the most slow nodes that a status names.
const maxSlowNodes = 16

// Slow returns the least advanced of the silent nodes for which an attempt waits, and the number of
// all. The attempt has been open for the given time. Slow changes silent.
func (p *Tracker) Slow(
	ctx context.Context, s *state.State, id attempt.ID, open time.Duration, silent []string,
) (slow []*choirv1.SlowNode, all uint32) {
	view := p.surveyCohort(ctx, s, id, open)
	for _, node := range slices.DeleteFunc(silent, p.Declines.DeclinedFunc(s, id, view.declined)) {
		one := view.nodes[node]
		reported := &choirv1.SlowNode{Node: node, Away: one.Left && !one.Resting}
		if at := attempt.Of(one.Progress.GetKey()); at.Job != id.Job || at == id { // not an earlier round
			reported.Progress, reported.StalledMs = one.Progress, uint64(one.Stalled/time.Millisecond)
		}
		slow = append(slow, reported)
	}
	slices.SortStableFunc(slow, func(a, b *choirv1.SlowNode) int {
		return cmp.Or(cmp.Compare(a.Progress.GetStage(), b.Progress.GetStage()),
			cmp.Compare(a.Progress.GetDone(), b.Progress.GetDone()))
	})
	return slow[:min(len(slow), maxSlowNodes)], uint32(len(slow))
}
