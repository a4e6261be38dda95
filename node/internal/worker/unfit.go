package worker

import (
	"context"
	"slices"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// MaxUnfit is the maximum number of unsuitable jobs in a poll.
const MaxUnfit = 64

// rememberUnfit remembers a job whose task the node declined because of its data. Polls report the
// job until the data change, or the job does.
func (w *Worker) rememberUnfit(t training.Task) {
	needs, err := w.Trainer.RequirementsOf(t)
	if err != nil || !w.ReportUnfit || t.Spec.Declared.Query { // a query has no further round
		return
	}
	w.unfitJobs = slices.DeleteFunc(w.unfitJobs,
		func(old training.Requirements) bool { return old.Job() == needs.Job() })
	w.unfitJobs = append(w.unfitJobs[max(0, len(w.unfitJobs)-MaxUnfit+1):], needs)
}

// forgetOutdated forgets why the node declined a task's job before an update.
func (w *Worker) forgetOutdated(t training.Task) {
	w.unfitJobs = slices.DeleteFunc(w.unfitJobs,
		func(old training.Requirements) bool { return old.OutdatedBy(t) })
}

// Unfit returns the jobs that a poll would now report as unsuitable.
func (w *Worker) Unfit() []*choirv1.Unfit {
	_, reported := w.checkUnfitJobs()
	return reported
}

// checkUnfitJobs returns the remembered jobs that the node's data or policy still do not suit,
// with the reasons. It changes nothing.
func (w *Worker) checkUnfitJobs() (unmet []training.Requirements, reported []*choirv1.Unfit) {
	for _, needs := range w.unfitJobs {
		if why := w.Trainer.UnfitReason(needs); why != nil {
			unmet, reported = append(unmet, needs), append(reported, why)
		}
	}
	return unmet, reported
}

// Rows may arrive many times a second, and a check may read them all. So after a check that changed
// nothing the node waits recheckPause, or recheckShare times as long as the check took.
const (
	recheckPause = 250 * time.Millisecond
	recheckShare = 50
)

// UntilDataChange returns a context for a poll that reports unsuitable jobs. It ends when the data
// change so that the report is no longer true; then the next poll sends a new one. The caller must
// call stop before it uses the worker again.
func (w *Worker) UntilDataChange(
	ctx context.Context, reported []*choirv1.Unfit,
) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	if len(reported) == 0 {
		return ctx, cancel
	}
	done := make(chan struct{})
	var recheck <-chan time.Time
	go func() {
		defer close(done)
		for same := true; same; {
			if slices.ContainsFunc(reported, (*choirv1.Unfit).GetPreparing) {
				recheck = time.After(recheckPause)
			}
			select {
			case <-ctx.Done():
				return
			case <-w.Trainer.Tables.Changes():
			case <-w.Trainer.Encoders.Changed():
			case <-recheck:
			}
			start := time.Now()
			now := w.Unfit()
			same = slices.EqualFunc(now, reported,
				func(a, b *choirv1.Unfit) bool { return proto.Equal(a, b) })
			if same {
				_ = pause.For(ctx, max(recheckPause, recheckShare*time.Since(start))) // ctx ends the loop
			}
		}
		cancel()
	}()
	return ctx, func() {
		cancel()
		<-done
	}
}
