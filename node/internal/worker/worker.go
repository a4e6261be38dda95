// Package worker takes one task at a time from its arrival to its answer: it has the trainer
// compute the update, and hands that to the outbox, or in a masked round to a session. It also
// remembers what the next poll must tell: declined tasks, jobs that do not suit the node, and
// updates whose outcome is open. It does not poll.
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

// Worker does a node's tasks. Fill in the exported fields, then call Start.
//
// Its methods belong to the goroutine of a task while there is one, otherwise to the goroutine that
// polls. Only SessionEnded and UploadInBackground may run beside them.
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
	// ReportUnfit makes polls name the jobs that the node's data do not suit.
	ReportUnfit  bool
	ErrorSharing ErrorSharing

	// Masked updates that had no answer at the start. No task comes for one that was accepted, yet
	// its round waits for the node's shares. So the node declines them after a poll without a task.
	unconfirmed []*choirv1.RoundKey
	declined    []*choirv1.Decline      // to send with the next poll
	unfitJobs   []training.Requirements // at most MaxUnfit
	interrupted *choirv1.Progress
}

// Observer receives a worker's events. Any field may be nil.
type Observer struct {
	Holding func(job string, round uint64, attempt uint32, payload []byte) // see node.Observer
	Masked  func(masked []byte)                                            // likewise
	Done    func(job *training.Spec)                                       // a task has succeeded
}

// Start settles what a restart has interrupted.
func (w *Worker) Start(ctx context.Context) error {
	if err := w.Outbox.Resume(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	w.declineLost(w.Outbox.Journal.LatestMasked(outbox.OutcomeReceived)...)
	w.unconfirmed = w.Outbox.Journal.LatestMasked(outbox.OutcomePending)
	return nil
}

// AddToPoll adds what tasks have left to a poll. Call AckPoll once a coordinator has heard it.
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

// AckPoll forgets the declines that AddToPoll has told.
func (w *Worker) AckPoll() { w.declined = nil }

// HasPending reports whether a round may be waiting for a decline or a masked update of this node.
func (w *Worker) HasPending() bool {
	return len(w.declined)+len(w.Sessions.Declines()) > 0 || w.Sessions.NextUpload() != nil
}

// Interrupted returns the task that the node's stop has interrupted, if its transfer can resume.
func (w *Worker) Interrupted() *choirv1.Progress { return w.interrupted }
