package rounds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// surveyInterval is how often the leader asks the other coordinators which nodes declined or left.
const surveyInterval = 500 * time.Millisecond

// A stepRequest is what one step of a round asks of some nodes.
type stepRequest struct {
	step     choirv1.Step // unspecified in a plain round, which has only one
	nodes    []string
	fresh    bool // the step began under this leader, so response times mean something
	adopted  bool // the nodes are in groups, but have yet to do the task, as in the step keys
	answered func(r *state.Round, node string) bool
	// evaluate returns the nodes for which the step waits, and whether the round could go on without
	// them. silent are the nodes without an answer, and pending those of them that may still send
	// one.
	evaluate func(r *state.Round, silent, pending []string) (awaited []string, enough bool)
	timeout  time.Duration // limit of the waiting in place of the job's; 0: none
}

// gatherResult is how the waiting for a question ended.
type gatherResult struct {
	within string                 // says how long it took, if time ended it
	lost   func(node string) bool // reports whether a node has declined or left
}

// gather waits for answers: as long as nodes usually take, and then for those that make progress,
// up to the job's limit. The time starts again under a new leader.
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

// partition separates the matching nodes from the others, which reuse the memory of all.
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

// openFor returns for how long this leader has waited in an attempt whose step began at some time.
func (rs *Rounds) openFor(key *choirv1.RoundKey, began time.Time) time.Duration {
	open := time.Since(began)
	if o := rs.Openings.Of(key); !o.At.IsZero() && o.term == rs.Replica.Term() {
		open = max(open, rs.Config.Now().Sub(o.At))
	}
	return open
}

// MaxAttemptDuration bounds an attempt of a job that names no duration. A line of 64 kbit/s carries
// 57 MB in that time.
const MaxAttemptDuration = 2 * time.Hour
