package worker

import (
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/trainer"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model/task"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// maxShared is the maximum number of entries in ErrorSharing.sent, the list of trainer failures
// whose output was sent to the coordinators.
const maxShared = 8

// ErrorSharing controls whether the last output lines of a failed trainer are sent to the
// coordinators, and records the lines that were sent. The zero value sends none.
type ErrorSharing struct {
	Share bool // Share is true if the node owner has set trainer.share_errors.
	// Allowed reports whether the node may currently send information about its rows.
	Allowed func() bool

	mu   sync.Mutex // guards sent
	sent []SharedError
}

// SharedError is a trainer failure whose last output lines were sent to a coordinator.
type SharedError struct {
	Job     string    `json:"job"`
	Round   uint64    `json:"round"`
	Attempt uint32    `json:"attempt"`
	Time    time.Time `json:"time"`
	Lines   []string  `json:"lines"`
}

// describeTrainerFailure adds details to the message that declines a task, if the error `why` is a
// failure of the external trainer. If the node's rows are protected, it adds nothing, not even that
// the trainer failed, because the rows may have caused the failure. The output of a trainer of
// texts is never shared.
func (w *Worker) describeTrainerFailure(d *choirv1.Decline, job *training.Spec, why error) {
	failure, ok := errors.AsType[*trainer.Error](why)
	if !ok || job.IsPrivate() || job.Declared.Masks.On || w.Trainer.ProtectsRowsOf(job) {
		return
	}
	if reasonpb.Of(d).Is(reasons.TaskFailed) {
		setReason(d, reasons.New(reasons.TrainerFailed))
	}
	if w.ErrorSharing.Share && task.LabelKind(job.Schema) != schemas.Text {
		for _, line := range failure.LastLines() {
			d.TrainerLines = append(d.TrainerLines, store.Shorten(line, refusal.MaxReason))
		}
	}
}

// filter is called before each poll, with the queued messages that decline tasks. If the node may
// no longer share the trainer's output, filter removes the output from these messages. For example,
// a privacy officer may have capped epsilon since a message was queued. If sharing is still
// allowed, filter records the output for the node's status.
func (l *ErrorSharing) filter(declined []*choirv1.Decline, now time.Time) {
	for _, d := range declined {
		switch {
		case len(d.TrainerLines) == 0:
		case l.Allowed():
			if reasonpb.Of(d).Is(reasons.TrainerFailed) {
				setReason(d, reasons.New(reasons.TrainerFailedShared))
			}
			l.record(SharedError{d.Key.GetJob(), d.Key.GetRound(), d.Key.GetAttempt(), now.UTC(),
				d.TrainerLines})
		default:
			if reasonpb.Of(d).Is(reasons.TrainerFailedShared) {
				setReason(d, reasons.New(reasons.TrainerFailed))
			}
			d.TrainerLines = nil
		}
	}
}

// record notes that the output of a failed trainer was sent to a coordinator. It ignores a failure
// that is already recorded for the same round attempt.
func (l *ErrorSharing) record(e SharedError) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, old := range l.sent {
		if old.Job == e.Job && old.Round == e.Round && old.Attempt == e.Attempt {
			return
		}
	}
	l.sent = append(l.sent[max(0, len(l.sent)-maxShared+1):], e)
}

// Sent returns the most recent trainer failures whose output was sent to the coordinators. It is
// safe for concurrent use.
func (l *ErrorSharing) Sent() []SharedError {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.sent)
}
