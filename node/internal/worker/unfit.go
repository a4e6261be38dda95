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

// MaxUnfit is the maximum number of unsuitable jobs that a poll reports. A job is unsuitable
// (unfit) if the node's data or policy does not meet its requirements.
const MaxUnfit = 64

// rememberUnfit records a job whose task the node declined because of its data. Polls report the
// job as unsuitable until the data or the job changes.
func (w *Worker) rememberUnfit(t training.Task) {
	needs, err := w.Trainer.RequirementsOf(t)
	if err != nil || !w.ReportUnfit || t.Spec.Declared.Query { // a query has only one round
		return
	}
	w.unfitJobs = slices.DeleteFunc(w.unfitJobs,
		func(old training.Requirements) bool { return old.Job() == needs.Job() })
	w.unfitJobs = append(w.unfitJobs[max(0, len(w.unfitJobs)-MaxUnfit+1):], needs)
}

// forgetOutdated removes a task's job from the unsuitable jobs if the job has been updated since
// the node declined it.
func (w *Worker) forgetOutdated(t training.Task) {
	w.unfitJobs = slices.DeleteFunc(w.unfitJobs,
		func(old training.Requirements) bool { return old.OutdatedBy(t) })
}

// Unfit returns the jobs that a poll would now report as unsuitable.
func (w *Worker) Unfit() []*choirv1.Unfit {
	_, reported := w.checkUnfitJobs()
	return reported
}

// checkUnfitJobs returns the recorded jobs for which the node's data or policy is still unsuitable,
// with the reasons. It has no side effects.
func (w *Worker) checkUnfitJobs() (unmet []training.Requirements, reported []*choirv1.Unfit) {
	for _, needs := range w.unfitJobs {
		if why := w.Trainer.UnfitReason(needs); why != nil {
			unmet, reported = append(unmet, needs), append(reported, why)
		}
	}
	return unmet, reported
}

// These constants limit how often the node rechecks the unsuitable jobs. Rows may arrive many times
// a second, and a check may read all rows. After a check that finds no change, the node therefore
// waits recheckShare times as long as the check took, and at least recheckPause.
const (
	recheckPause = 250 * time.Millisecond
	recheckShare = 50
)

// UntilDataChange returns a context for a poll that reports unsuitable jobs. The context is
// cancelled when a change in the node's data makes that report out of date, so that the next poll
// can send a new one. The caller must call stop before it uses the worker again.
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
				// the next iteration checks ctx
				_ = pause.For(ctx, max(recheckPause, recheckShare*time.Since(start)))
			}
		}
		cancel()
	}()
	return ctx, func() {
		cancel()
		<-done
	}
}
