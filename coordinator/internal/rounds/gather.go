package rounds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// surveyInterval is how often the leader asks the other coordinators which nodes declined or left.
const surveyInterval = 500 * time.Millisecond

// A stepRequest describes which nodes one step of a round waits for, and when it has enough
// responses.
type stepRequest struct {
	// step is the step of the secure aggregation protocol. It is STEP_UNSPECIFIED in an unmasked
	// round, which has only one step.
	step  choirv1.Step
	nodes []string
	// fresh is true if the current leader saw the step start, and can therefore measure the nodes'
	// response times.
	fresh bool
	// adopted is true if the round reuses keys that were prepared in the previous round; see
	// presence.Step.Adopted.
	adopted  bool
	answered func(r *state.Round, node string) bool
	// evaluate returns the nodes that the step still waits for, and reports whether the round could
	// continue without them. `silent` lists all nodes that have not responded yet. `pending` lists
	// the silent nodes that may still respond.
	evaluate func(r *state.Round, silent, pending []string) (awaited []string, enough bool)
	// timeout is the time limit for this step. 0 means that the job's time limit applies.
	timeout time.Duration
}

// gatherResult describes how the wait for a step's responses ended.
type gatherResult struct {
	// `within` is the time limit that expired, formatted for the end of a message, such as " in
	// 30s". It is empty if the wait did not time out.
	within string
	lost   func(node string) bool // reports whether a node has declined or left
}

// gather waits for the nodes' responses to one step of a round. The initial wait is based on how
// fast the nodes responded before. It is extended while the nodes make progress, up to the job's
// time limit. A newly elected leader restarts these timers.
func (rs *Rounds) gather(
	ctx context.Context, job string, r *state.Round, q stepRequest,
) (gatherResult, error) {
	spec := rs.Replica.State().Jobs[job].MustSpec()
	duration := time.Duration(spec.DurationMs) * time.Millisecond
	longest := max(duration, time.Duration(spec.LongestMs)*time.Millisecond)
	longest = cmp.Or(q.timeout, longest)
	over := time.NewTimer(longest)
	defer over.Stop()
	ask := time.NewTicker(surveyInterval)
	defer ask.Stop()
	began, key := time.Now(), r.Key(job)
	waiter := rs.presence.BeginStep(presence.Step{
		Attempt: attempt.Of(key), Kind: r.Kind, Step: q.step, Adopted: q.adopted, Timed: q.fresh,
		Nodes: len(q.nodes), MinimumCohort: int(spec.MinimumCohort), Duration: duration,
	})
	silent, last := slices.Clone(q.nodes), stragglerTracker{asked: len(q.nodes)}
	defer func() {
		took := time.Since(began)
		rs.waits.add(attempt.Of(key), q.step, took, last.straggler(took))
	}()
	for {
		changed, mail := rs.Replica.Changed(), rs.mailbox.notifier.Changed()
		declined := rs.presence.Declines.Changed()
		s := rs.Replica.State()
		now := s.Jobs[job].Find(r.Number, r.Attempt)
		if now == nil || now.Phase != r.Phase {
			return gatherResult{}, fmt.Errorf("round %d of job %s: %w", r.Number, job, state.ErrStale)
		}
		var arrived []string
		silent, arrived = partition(silent, func(node string) bool { return q.answered(now, node) })
		end := gatherResult{lost: waiter.Lost(s)}
		awaited, enough := q.evaluate(now, silent, slices.DeleteFunc(slices.Clone(silent), end.lost))
		open := time.Since(began)
		waiter.Note(s, open, arrived, enough)
		last.note(open, arrived, awaited)
		if len(awaited) == 0 {
			return end, nil
		}
		if open < longest && waiter.ShouldStop(awaited) {
			end.within = " in " + open.Truncate(time.Second).String()
			return end, nil
		}
		select {
		case <-ctx.Done():
			return end, ctx.Err()
		case <-over.C:
			end.within = " in " + longest.String()
			return end, nil
		case <-changed:
		case <-declined:
		case <-mail:
		case <-ask.C:
			waiter.Refresh(ctx, s, rs.openFor(key, began), began)
		}
	}
}

// partition splits a list of nodes into those that do not match and those that do. The first result
// reuses the memory of the input slice.
func partition(all []string, matches func(string) bool) (others, matching []string) {
	others = slices.DeleteFunc(all, func(node string) bool {
		is := matches(node)
		if is {
			matching = append(matching, node)
		}
		return is
	})
	return others, matching
}

// openFor returns how long this leader has been waiting for nodes in an attempt. `began` is the
// start time of the attempt's current step.
func (rs *Rounds) openFor(key *choirv1.RoundKey, began time.Time) time.Duration {
	open := time.Since(began)
	if o := rs.Openings.Of(key); !o.At.IsZero() && o.term == rs.Replica.Term() {
		open = max(open, rs.Config.Now().Sub(o.At))
	}
	return open
}

// MaxAttemptDuration is the time limit for an attempt of a job that does not specify a duration. A
// 64 kbit/s connection transfers 57 MB in this time.
const MaxAttemptDuration = 2 * time.Hour
