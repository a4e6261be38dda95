package worker

import (
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/internal/job/trainer"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// The public reasons for a trainer's failure, without and with its last lines. A reason outlasts
// the lines, and the node cannot tell whether a coordinator keeps them, so neither promises them.
const (
	trainerReason = "its trainer failed; its log and choir node status on its machine say why"
	sharedReason  = "its trainer failed; its log says why, and choir job show gives operators its " +
		"last lines if a coordinator has them"
)

// maxShared is how many shared errors the node's status lists.
const maxShared = 8

// LastLines decides whether a failed trainer's last lines leave the node, and remembers those that
// did. The zero value lets none leave.
type LastLines struct {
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
	if !ok || job.IsPrivate() || job.Declared.Masks.On || w.Trainer.HidesRows() {
		return
	}
	if d.Reason == DefaultReason {
		d.Reason = trainerReason
	}
	if w.LastLines.Share {
		for _, line := range failure.LastLines() {
			d.TrainerLines = append(d.TrainerLines, store.Shorten(line, refusal.MaxReason))
		}
	}
}

// release is called before each poll with its declines. It removes their lines unless these may
// leave: an officer may have set a cap while a decline waited.
func (l *LastLines) release(declined []*choirv1.Decline, now time.Time) {
	for _, d := range declined {
		switch {
		case len(d.TrainerLines) == 0:
		case l.Allowed():
			if d.Reason == trainerReason {
				d.Reason = sharedReason
			}
			l.note(SharedError{d.Key.GetJob(), d.Key.GetRound(), d.Key.GetAttempt(), now.UTC(),
				d.TrainerLines})
		default:
			if d.Reason == sharedReason {
				d.Reason = trainerReason
			}
			d.TrainerLines = nil
		}
	}
}

// note remembers an error once, however many polls repeat it.
func (l *LastLines) note(e SharedError) {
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
func (l *LastLines) Sent() []SharedError {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.sent)
}
