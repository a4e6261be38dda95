// Package worker runs a node's tasks, one at a time. Worker.Do asks the trainer to compute a task's
// update. It then queues the update for sending, or passes it to secure aggregation in a masked
// round.
//
// The worker does not poll the coordinators, but it tracks what the next poll must report: declined
// tasks, jobs that are unsuitable for the node, and updates whose outcome is unknown.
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

	// unconfirmed lists the masked attempts for which the node sent an update, but restarted before
	// it learnt the outcome. The restart lost the node's secret shares. If the update was accepted,
	// the round waits in vain for those shares and sends the node no new task. The node therefore
	// declines these attempts when a poll returns no task.
	unconfirmed []*choirv1.RoundKey
	// declined holds the declined tasks to report in the next poll.
	declined []*choirv1.Decline
	// unfitJobs holds up to MaxUnfit jobs whose requirements the node's data or policy did not
	// meet.
	unfitJobs   []training.Requirements
	interrupted *choirv1.Progress
}

// Observer receives a worker's events. Any field may be nil.
type Observer struct {
	// Holding is called in a masked round just before masking. It receives the unmasked update; see
	// node.Observer.
	Holding func(job string, round uint64, attempt uint32, payload []byte)
	// Masked is called with each masked payload before it is signed; see node.Observer.
	Masked func(masked []byte)
	// Done is called when a task has succeeded, unless the task was a query.
	Done func(job *training.Spec)
}

// Start handles the work that the node's last shutdown interrupted. It requests the outcomes of
// updates that have no receipt or refusal yet, and declines masked attempts whose secrets were
// lost.
func (w *Worker) Start(ctx context.Context) error {
	if err := w.Outbox.Resume(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	w.declineLost(w.Outbox.Journal.LatestMasked(outbox.OutcomeReceived)...)
	w.unconfirmed = w.Outbox.Journal.LatestMasked(outbox.OutcomePending)
	return nil
}

// AddToPoll adds three lists to a poll: the tasks that the node has declined, the jobs whose
// requirements it does not meet, and the attempts whose outcome it has yet to learn. Call AckPoll
// once a coordinator has received the poll.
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

// AckPoll is called once a coordinator has received a poll. It clears the queue of declined tasks
// that the poll reported.
func (w *Worker) AckPoll() { w.declined = nil }

// HasPending reports whether the node has something to send that a round may be waiting for: a
// masked update, or a message that declines a task.
func (w *Worker) HasPending() bool {
	return len(w.declined)+len(w.Sessions.Declines()) > 0 || w.Sessions.NextUpload() != nil
}

// Interrupted returns the progress of the task that was interrupted when the node stopped. It
// returns nil unless the task's transfer can be resumed.
func (w *Worker) Interrupted() *choirv1.Progress { return w.interrupted }
