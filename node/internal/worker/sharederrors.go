package worker

import (
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/internal/job/trainer"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// maxShared is how many shared errors the node's status lists.
const maxShared = 8

// ErrorSharing decides whether a failed trainer's last lines leave the node, and remembers those
// that did. The zero value lets none leave.
type ErrorSharing struct {
	Share   bool        // the owner has set trainer.share_errors
	Allowed func() bool // reports whether findings about rows may leave now

	mu   sync.Mutex // guards sent
	sent []SharedError
}

// SharedError is a trainer's failure whose last lines were sent to a coordinator.
type SharedError struct {
	Job     string    `json:"job"`
	Round   uint64    `json:"round"`
	Attempt uint32    `json:"attempt"`
	Time    time.Time `json:"time"`
	Lines   []string  `json:"lines"`
}

// describeTrainerFailure adds to a decline that the trainer failed, if it did. Rows may be the
// cause, so a node that protects them does not even say that.
func (w *Worker) describeTrainerFailure(d *choirv1.Decline, job *training.Spec, why error) {
	failure, ok := errors.AsType[*trainer.Error](why)
	if !ok || job.IsPrivate() || job.Declared.Masks.On || w.Trainer.ProtectsRows() {
		return
	}
	if reasonpb.Of(d).Is(reasons.TaskFailed) {
		setReason(d, reasons.New(reasons.TrainerFailed))
	}
	if w.ErrorSharing.Share {
		for _, line := range failure.LastLines() {
			d.TrainerLines = append(d.TrainerLines, store.Shorten(line, refusal.MaxReason))
		}
	}
}

// filter is called before each poll with its declines. It removes their lines unless these may
// leave: an officer may have set a cap while a decline waited.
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

// record remembers an error once, however many polls repeat it.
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

// Sent returns the latest errors that were shared. Any goroutine may call it.
func (l *ErrorSharing) Sent() []SharedError {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.sent)
}
