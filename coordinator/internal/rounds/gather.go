package rounds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// how often the leader asks the other coordinators which nodes declined or left
	declinesAgain = 500 * time.Millisecond
	// least time that a round waits for a node, however fast it was before
	minimumWait = 2 * time.Second
	waitFactor  = 4 // a round waits this many times a node's last response time
)

// A question is what one step of a round asks of some nodes.
type question struct {
	step     choirv1.Step // unspecified in a plain round, which has only one
	asked    []string
	fresh    bool // the step began under this leader, so response times mean something
	adopted  bool // the nodes are in groups, but have yet to do the task, as in the step keys
	answered func(r *state.Round, node string) bool
	// judge returns the nodes for which the step waits, and whether the round could go on without
	// them. silent are the nodes without an answer, and pending those of them that may still send
	// one.
	judge func(r *state.Round, silent, pending []string) (awaited []string, enough bool)
	most  time.Duration // limit of the waiting in place of the job's; 0: none
}

// gathered is how the waiting for a question ended.
type gathered struct {
	within string                 // says how long it took, if time ended it
	lost   func(node string) bool // reports whether a node has declined or left
}

// gather waits for answers: as long as nodes usually take, and then for those that make progress,
// up to the job's limit. The time starts again under a new leader.
func (rs *Rounds) gather(
	ctx context.Context, job string, r *state.Round, q question,
) (gathered, error) {
	spec := rs.Replica.State().Jobs[job].MustSpec()
	duration := time.Duration(spec.DurationMs) * time.Millisecond
	longest := max(duration, time.Duration(spec.LongestMs)*time.Millisecond)
	longest = cmp.Or(q.most, longest)
	over := time.NewTimer(longest)
	defer over.Stop()
	ask := time.NewTicker(declinesAgain)
	defer ask.Stop()
	if q.adopted {
		q.step = choirv1.Step_STEP_KEYS
	}
	began, key, timed := time.Now(), r.Key(job), timedStep{job, r.Kind, q.step}
	p := patience{key: attempt.Of(key), busy: time.Duration(len(q.asked)) * nodeLoad,
		duration: duration, grouped: q.step > choirv1.Step_STEP_KEYS, adopted: q.adopted,
		allNeeded: len(q.asked) <= int(spec.MinimumCohort),
		lastTime:  func(node string) time.Duration { return rs.responseTimes.of(timed, node) }}
	silent := slices.Clone(q.asked)
	for {
		changed, declined, mail := rs.Replica.Changed(), rs.Declines.changed(), rs.mail.news.Next()
		s := rs.Replica.State()
		now := s.Jobs[job].Find(r.Number, r.Attempt)
		if now == nil || now.Phase != r.Phase {
			return gathered{}, fmt.Errorf("round %d of job %s: %w", r.Number, job, state.ErrStale)
		}
		var arrived []string
		silent, arrived = split(silent, func(node string) bool { return q.answered(now, node) })
		refuses := rs.refusers(s, p.key, p.declined)
		end := gathered{lost: func(node string) bool { return refuses(node) || p.isGone(node) }}
		left, enough := q.judge(now, silent, slices.DeleteFunc(slices.Clone(silent), end.lost))
		p.note(time.Since(began), len(arrived) > 0, enough)
		if q.fresh {
			rs.responseTimes.note(s, timed, arrived, p.open)
		}
		if len(left) == 0 {
			return end, nil
		}
		if p.open > rs.usual(timed, left, &p) && p.open < longest && !p.lasts(left) {
			rs.responseTimes.cut(timed, left, p.open)
			end.within = " in " + p.open.Truncate(time.Second).String()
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
			p.see(rs.look(ctx, s, key, rs.openFor(key, began)), time.Since(began))
		}
	}
}

// split separates the nodes that are such from the others, which reuse the memory of all.
func split(all []string, such func(string) bool) (others, those []string) {
	others = slices.DeleteFunc(all, func(node string) bool {
		is := such(node)
		if is {
			those = append(those, node)
		}
		return is
	})
	return others, those
}

// usual returns how long a step waits for nodes that show no progress.
func (rs *Rounds) usual(step timedStep, nodes []string, p *patience) time.Duration {
	if rs.Config.Available != nil {
		return p.duration
	}
	limit := p.duration
	if p.grouped && step.step != choirv1.Step_STEP_INPUT { // a few kilobytes, and no work
		limit = min(limit, mostStall)
	}
	if !p.enough {
		return limit
	}
	usual := rs.responseTimes.waitLimit(step, nodes, limit)
	// A member's work is lost if it is left out, so it may find another coordinator.
	if p.grouped || p.adopted {
		usual = min(max(usual, minimumWait+moveTime), limit)
	}
	return usual
}

// openFor returns for how long this leader has waited in an attempt whose step began at some time.
func (rs *Rounds) openFor(key *choirv1.RoundKey, began time.Time) time.Duration {
	open := time.Since(began)
	if o := rs.Openings.Of(key); !o.At.IsZero() && o.term == rs.Replica.Term() {
		open = max(open, rs.Config.Now().Sub(o.At))
	}
	return open
}

// refusers returns a function that reports whether a node has declined an attempt or been revoked.
func (rs *Rounds) refusers(
	s *state.State, key attempt.ID, declinedElsewhere []string,
) func(node string) bool {
	declined := map[string]bool{}
	for _, node := range append(rs.Declines.Nodes(key), declinedElsewhere...) {
		declined[node] = true
	}
	return func(node string) bool { return declined[node] || s.Nodes[node].Revoked }
}

// cohortView is what coordinators know of the nodes of an open attempt.
type cohortView struct {
	declined []string // at other coordinators
	nodes    Sightings
}

// look asks the other coordinators which nodes declined an open attempt, how far the others are, and
// which have left since it opened. Calls from before the attempt do not count: the node may have got
// its task from a coordinator that is gone. In an experiment no node leaves, as a stopped one is
// started again.
func (rs *Rounds) look(
	ctx context.Context, s *state.State, key *choirv1.RoundKey, open time.Duration,
) cohortView {
	within := open + ReturnWindow
	v := cohortView{nodes: rs.Presence.Recent(rs.Config.Now(), within, key.Job)}
	for _, reply := range rs.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Declined: key, Job: key.Job,
			SeenMs: uint64(within / time.Millisecond)}) {
		v.declined = append(v.declined, reply.Declining...)
		v.nodes.take(reply)
	}
	for name, one := range v.nodes {
		if one.Left && (one.Recalled || one.Ago > within || rs.Config.Available != nil) {
			one.Left = false
			v.nodes[name] = one
		}
	}
	return v
}
