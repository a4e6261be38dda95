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
	// Do not remember a query job. It has only one round, so the node will get no further tasks
	// from it.
	if err != nil || !w.ReportUnfit || t.Spec.Declared.Query {
		return
	}
	w.unfitJobs = slices.DeleteFunc(w.unfitJobs,
		func(old training.Requirements) bool { return old.Job() == needs.Job() })
	w.unfitJobs = append(w.unfitJobs[max(0, len(w.unfitJobs)-MaxUnfit+1):], needs)
}

// forgetOutdated is called when a task arrives. If the task shows that its job has been updated
// since the node found the job unsuitable, the node stops reporting the job as unsuitable.
func (w *Worker) forgetOutdated(t training.Task) {
	w.unfitJobs = slices.DeleteFunc(w.unfitJobs,
		func(old training.Requirements) bool { return old.OutdatedBy(t) })
}

// Unfit returns the jobs whose requirements the node's data or policy currently does not meet, with
// the reasons, as a poll would report them.
func (w *Worker) Unfit() []*choirv1.Unfit {
	_, reported := w.checkUnfitJobs()
	return reported
}

// checkUnfitJobs rechecks the jobs that the node has declined because its data or policy did not
// meet their requirements. It returns the jobs for which that is still the case, and the reasons to
// report. It has no side effects.
func (w *Worker) checkUnfitJobs() (unmet []training.Requirements, reported []*choirv1.Unfit) {
	for _, needs := range w.unfitJobs {
		if why := w.Trainer.UnfitReason(needs); why != nil {
			unmet, reported = append(unmet, needs), append(reported, why)
		}
	}
	return unmet, reported
}

// These constants limit how often the node rechecks whether its data has become suitable for a job.
// A limit is needed because rows may arrive many times a second, and a check may read all rows.
// After a check that finds no change, the node pauses for recheckShare times as long as the check
// took. The pause lasts at least recheckPause.
const (
	recheckPause = 250 * time.Millisecond
	recheckShare = 50
)

// UntilDataChange returns a context for a long poll. `reported` lists the jobs that this poll
// reports as unsuitable for the node's data. If a change in the data makes that list out of date,
// the context is cancelled, so that the node can poll again. The caller must call `stop` before it
// uses the worker again.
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
				// If ctx is cancelled during the pause, the next iteration of the loop detects
				// that.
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
