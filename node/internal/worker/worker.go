// Package worker runs a node's tasks, one at a time. Worker.Do has the trainer compute a task's
// update and passes it to the outbox, or to a masking session in a masked round. The worker also
// tracks what the next poll must report: declined tasks, jobs that are unsuitable for the node, and
// updates whose outcome is unknown. It does not poll itself.
package worker

import (
	"context"
	"log/slog"
	"time"

	"choir.example/node/internal/blobs"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Worker runs a node's tasks. Set the exported fields and then call Start.
//
// Its methods may be called only by the goroutine that runs the current task, or by the polling
// goroutine if there is no task. Only SessionEnded and UploadInBackground may be called
// concurrently with the other methods.
type Worker struct {
	Trainer  *training.Trainer
	Fetcher  *blobs.Fetcher
	Outbox   *outbox.Outbox
	Sessions *masking.Sessions
	Schedule *schedule.Schedule

	Progress *Progress
	Metrics  *Metrics
	Observe  Observer
	Log      *slog.Logger
	Now      func() time.Time
	// ReportUnfit makes polls report the jobs for which the node's data is unsuitable.
	ReportUnfit  bool
	ErrorSharing ErrorSharing

	// unconfirmed lists the attempts whose masked updates were unacknowledged at startup. If such
	// an update was accepted, the node receives no further task for it, yet the round waits for the
	// node's secret shares. The node therefore declines these attempts after a poll that returns no
	// task.
	unconfirmed []*choirv1.RoundKey
	declined    []*choirv1.Decline      // to send with the next poll
	unfitJobs   []training.Requirements // at most MaxUnfit
	interrupted *choirv1.Progress
}

// Observer receives a worker's events. Any field may be nil.
type Observer struct {
	Holding func(job string, round uint64, attempt uint32, payload []byte) // see node.Observer
	Masked  func(masked []byte)                                            // see node.Observer
	// called when a task has succeeded
	Done func(job *training.Spec)
}

// Start resolves the updates and masked rounds that a restart interrupted.
func (w *Worker) Start(ctx context.Context) error {
	if err := w.Outbox.Resume(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	w.declineLost(w.Outbox.Journal.LatestMasked(outbox.OutcomeReceived)...)
	w.unconfirmed = w.Outbox.Journal.LatestMasked(outbox.OutcomePending)
	return nil
}

// AddToPoll adds pending declines, unsuitable jobs and attempts with unknown outcomes to a poll.
// Call AckPoll once a coordinator has received the poll.
func (w *Worker) AddToPoll(req *choirv1.PollRequest) {
	if len(w.unconfirmed) > 0 {
		req.WaitMs = 0
	}
	w.ErrorSharing.filter(w.declined, w.Now())
	req.Declined = append(req.Declined, w.declined...)
	state := w.Trainer.StrategyState
	req.Uncertain = state.UnsettledKeys()
	for _, key := range w.Outbox.Journal.Received() {
		if !proto.Equal(key, state.Unsettled(key.Job)) {
			req.Uncertain = append(req.Uncertain, key)
		}
	}
	w.unfitJobs, req.Unfit = w.checkUnfitJobs()
}

// AckPoll clears the declines that AddToPoll added to the poll.
func (w *Worker) AckPoll() { w.declined = nil }

// HasPending reports whether a round may be waiting for a decline or a masked update of this node.
func (w *Worker) HasPending() bool {
	return len(w.declined)+len(w.Sessions.Declines()) > 0 || w.Sessions.NextUpload() != nil
}

// Interrupted returns the progress of the task that was interrupted when the node stopped. It
// returns nil unless the task's transfer can be resumed.
func (w *Worker) Interrupted() *choirv1.Progress { return w.interrupted }
