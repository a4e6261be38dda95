package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/pause"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/rpc"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// Activity summarises what the recurring job did after the nodes received the rows of one replayed
// period, such as one day of the input file.
type Activity struct {
	Runs   int `json:"runs"`   // number of runs, including trials
	Trials int `json:"trials"` // number of trial runs
	Rounds int `json:"rounds"` // number of round attempts, for all kinds of round
	// Release is the version of the last release published in this period, or 0 if there was none.
	Release uint64 `json:"release,omitempty"`
	Failed  bool   `json:"failed,omitempty"` // the last run failed or could not start
	// Plans holds, for each run, the coordinator's explanation of how it chose the run's rows and
	// initial model.
	Plans   []string `json:"plans,omitempty"`
	Reason  string   `json:"reason,omitempty"`  // the job's final status message
	Refused []string `json:"refused,omitempty"` // nodes that rejected the newest release

	Status *choirv1.JobStatus `json:"-"` // the job's final status
}

// Submit submits the job and waits until it is idle. If the first model is held, Submit releases it
// anyway, so that the replay can show how it and its successors compare with the baseline.
func (f *Fleet) Submit(ctx context.Context) (Activity, error) {
	err := f.Retry(ctx, func(ctx context.Context) error {
		for _, file := range f.encoders {
			if _, err := rpc.PutEncoder(ctx, f.Encoders(), blob.ID(file), file, nil); err != nil {
				return err
			}
		}
		_, err := f.Operator().SubmitJob(ctx, f.job)
		return err
	})
	if err != nil {
		return Activity{}, fmt.Errorf("submit the job: %w", err)
	}
	first, err := f.Wait(ctx)
	if err != nil || first.Status.Held == 0 {
		return first, err
	}
	_, err = f.Rollouts().RollBack(ctx,
		&choirv1.RollBackRequest{Model: f.job.Spec.Model, Version: first.Status.Held, Held: true})
	if err != nil {
		return first, fmt.Errorf("release the held first model: %w", err)
	}
	released, err := f.Wait(ctx)
	first.Release = released.Release
	first.Status = released.Status
	return first, err
}

// NextDay advances the clock by one day and waits until the job is idle again.
func (f *Fleet) NextDay(ctx context.Context) (Activity, error) {
	skipped, err := f.collectProposals(ctx)
	if err != nil {
		return Activity{}, err
	}
	f.skip(Day - skipped)
	return f.Wait(ctx)
}

// Wait blocks until the job has no more runs due today and the nodes have loaded or rejected its
// newest release.
func (f *Fleet) Wait(ctx context.Context) (Activity, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(f.Healthy(), func() { cancel(context.Cause(f.Healthy())) })()
	a, err := f.watch(ctx)
	if err == nil {
		f.nextRun = time.UnixMilli(a.Status.NextRunMs)
		if a.Status.Release > f.LatestRelease {
			f.LatestRelease, a.Release = a.Status.Release, a.Status.Release
		}
		a.Refused, err = f.awaitNodes(ctx)
	}
	if err == nil {
		err = f.awaitPersonal(ctx)
	}
	// Advance the clock by a second before the next rows are imported. Nodes record arrival times
	// in whole seconds, so the rows would otherwise seem no newer than the start of the last run.
	f.clockOffset.Add(int64(time.Second))
	if ctx.Err() != nil {
		return a, context.Cause(ctx)
	}
	return a, err
}

// waitTimeout is how long the job may wait for nodes before the replay abandons that day's run. It
// also limits how long a node may take to accept or reject a release.
const waitTimeout = time.Minute

var errJobStalled = errors.New("the job has stalled")

// watch follows the job until it is idle with no run due, or has stalled for waitTimeout.
func (f *Fleet) watch(ctx context.Context) (a Activity, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waiting := time.AfterFunc(waitTimeout, func() { cancel(errJobStalled) })
	defer waiting.Stop()
	next := f.WatchJob(ctx, f.job.Spec.Name)
	var plan string
	for {
		s, err := next()
		if errors.Is(context.Cause(ctx), errJobStalled) && a.Status != nil {
			a.Failed = true
			break
		} else if err != nil {
			return a, fmt.Errorf("watch the job: %w", err)
		}
		a.Status, a.Reason = s, reasonpb.Of(s).String()
		a.Rounds += f.countNewAttempts(s.Rounds)
		if a.Rounds > 0 && (a.Runs == 0 || s.Plan.String() != plan) {
			a.addRun(s.Plan)
			plan = s.Plan.String()
		}
		if s.State == "resting" && s.NextRunMs > f.Now().UnixMilli() {
			a.Failed = s.FailedRuns > 0
			break
		}
		if s.State == "failed" || s.State == "finished" {
			return a, fmt.Errorf("the job has %s: %s", s.State, a.Reason)
		}
		waiting.Stop()
		if s.Reason != "" && len(s.Slow) == 0 {
			waiting.Reset(waitTimeout)
		}
	}
	return a, nil
}

// countNewAttempts returns the number of attempts that earlier calls have not counted. It compares
// round and attempt numbers rather than slice indices, because the job status drops old attempts.
func (f *Fleet) countNewAttempts(attempts []*choirv1.RoundStatus) (n int) {
	for _, r := range attempts {
		last := f.lastAttempt
		if last == nil || r.Round > last.Round || r.Round == last.Round && r.Attempt > last.Attempt {
			f.lastAttempt, n = r, n+1
		}
	}
	return n
}

// addRun counts a run, and records the coordinator's explanation of how it chose the run's rows and
// initial model.
func (a *Activity) addRun(plan *choirv1.RunPlan) {
	a.Runs++
	if plan.GetTrial() {
		a.Trials++
	}
	a.Plans = append(a.Plans, plan.GetWhy())
}

// awaitNodes waits until each online node serves the newest release or has rejected it. It returns
// the names of the nodes that rejected it.
func (f *Fleet) awaitNodes(ctx context.Context) (refused []string, err error) {
	timeout := time.NewTimer(waitTimeout)
	defer timeout.Stop()
	// Nodes have no callback for a rejected release, so poll their status.
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for _, m := range f.Members {
		for settled := m.offline; !settled && m.version.Load() < f.LatestRelease; {
			select {
			case <-f.released:
			case <-poll.C:
				if settled = f.hasRefused(m.Name); settled {
					refused = append(refused, m.Name)
				}
			case <-timeout.C:
				return nil, fmt.Errorf("timed out waiting for %s to load release %d", m.Name, f.LatestRelease)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
	return refused, nil
}

func (f *Fleet) hasRefused(name string) bool {
	// Status fails only if it cannot inspect the node's spool directory. That information is not
	// needed here, so ignore the error.
	s, _ := f.Node(name).Status()
	for _, w := range s.Evaluations {
		if w.Refused != nil && w.Refused.Release >= f.LatestRelease {
			return true
		}
	}
	return false
}

// awaitPersonal waits until each online node has trained its personal model, if the job uses
// personalisation.
func (f *Fleet) awaitPersonal(ctx context.Context) error {
	isDue := func(p node.PersonalModel) bool { return p.Due }
	for _, m := range f.Members {
		// A status is expensive, so poll less often as the wait grows.
		for wait := 10 * time.Millisecond; f.job.Spec.Personalise && !m.offline; {
			// Status fails only if it cannot inspect the node's spool directory. That information
			// is not needed here, so ignore the error.
			s, _ := f.Node(m.Name).Status()
			if !slices.ContainsFunc(s.Personal, isDue) {
				break
			}
			if err := pause.For(ctx, wait); err != nil {
				return err
			}
			wait = min(wait+wait/4, 250*time.Millisecond)
		}
	}
	return nil
}
