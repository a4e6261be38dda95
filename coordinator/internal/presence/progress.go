package presence

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// taskProgress is a node's progress on its latest task, as seen by this coordinator.
type taskProgress struct {
	// last is the latest known progress, or nil before the node's first task. Callers share the
	// message, so it is replaced rather than modified.
	last     *choirv1.Progress
	advanced time.Time
	// received is the furthest byte offset of the node's upload that this coordinator has received.
	received uint64
}

// begin resets the recorded progress if `key` identifies a different attempt from the one recorded
// so far.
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

// recordPoll records the progress that a node reports in a poll. A node that is computing is always
// treated as making progress. For an upload, the node's own byte count is not treated as progress,
// because the receiving coordinator counts the bytes itself.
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

// at returns the progress and the time since it last advanced.
func (t *taskProgress) at(now time.Time) (*choirv1.Progress, time.Duration) {
	if t.last == nil {
		return nil, 0
	}
	return t.last, max(now.Sub(t.advanced), 0)
}

// NoteReceived records the arrival of an upload chunk. Resent bytes do not count as progress.
func (p *Tracker) NoteReceived(node string, upload *choirv1.Progress) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.recordOf(node).task
	t.begin(upload.Key, now)
	t.set(upload, upload.Done > t.received, now)
	t.received = max(t.received, upload.Done)
}

// NoteWait records that this coordinator is making a node's upload wait. The node is not at fault,
// so it is treated as making progress.
func (p *Tracker) NoteWait(node string, upload *choirv1.Progress) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.recordOf(node).task
	t.begin(upload.Key, now)
	t.set(upload, true, now)
	t.received = upload.Done
}

// maxSlowNodes is the maximum number of slow nodes listed in a job's status.
const maxSlowNodes = 16

// Slow lists the nodes that an attempt is still waiting for, starting with the node that has made
// the least progress. The list has at most maxSlowNodes entries. The second result is the total
// number of such nodes.
//
// `open` is the time since the attempt opened. `silent` lists the invited nodes that have not
// responded. The method modifies that slice.
func (p *Tracker) Slow(
	ctx context.Context, s *state.State, id attempt.ID, open time.Duration, silent []string,
) (slow []*choirv1.SlowNode, all uint32) {
	view := p.surveyCohort(ctx, s, id, open)
	for _, node := range slices.DeleteFunc(silent, p.Declines.DeclinedFunc(s, id, view.declined)) {
		one := view.nodes[node]
		reported := &choirv1.SlowNode{Node: node, Away: one.Left && !one.Resting}
		// Show the node's progress on this attempt or on another job. Progress on an earlier
		// attempt of this job is outdated and is omitted.
		if at := attempt.Of(one.Progress.GetKey()); at.Job != id.Job || at == id {
			reported.Progress, reported.StalledMs = one.Progress, uint64(one.Stalled/time.Millisecond)
		}
		if j := s.Jobs[one.Progress.GetKey().GetJob()]; j != nil && j.Declared().Central() {
			reported.Progress, reported.StalledMs = nil, 0
		}
		slow = append(slow, reported)
	}
	slices.SortStableFunc(slow, func(a, b *choirv1.SlowNode) int {
		return cmp.Or(cmp.Compare(a.Progress.GetStage(), b.Progress.GetStage()),
			cmp.Compare(a.Progress.GetDone(), b.Progress.GetDone()))
	})
	return slow[:min(len(slow), maxSlowNodes)], uint32(len(slow))
}
