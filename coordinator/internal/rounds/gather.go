package rounds

import (
	"context"
	"fmt"
	"slices"
	"time"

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

// collect waits until the goal is reached, no node is left to wait for, or the time is over. The
// time starts again under a new leader.
func (rs *Rounds) collect(ctx context.Context, job string, r *state.Round) error {
	if r.Phase != state.PhaseOpen {
		return nil
	}
	spec := rs.Replica.State().Jobs[job].MustSpec()
	within, err := rs.gather(ctx, job, r, spec)
	if err != nil {
		return err
	}
	if n := rs.Latest(job, r).Count; n < spec.MinimumCohort {
		return &abandonError{fmt.Sprintf("%d of %d updates%s, the minimum cohort is %d%s", n, r.Goal,
			within, spec.MinimumCohort,
			rs.declined(ctx, rs.Replica.State(), r.Key(job)))}
	}
	return nil
}

// gather waits for updates: as long as nodes usually take, and then for those that make progress, up
// to the job's limit. If time ended the waiting, within says how long it was.
func (rs *Rounds) gather(
	ctx context.Context, job string, r *state.Round, spec *choirv1.JobSpec,
) (within string, err error) {
	duration := time.Duration(spec.DurationMs) * time.Millisecond
	longest := max(duration, time.Duration(spec.LongestMs)*time.Millisecond)
	over := time.NewTimer(longest)
	defer over.Stop()
	ask := time.NewTicker(declinesAgain)
	defer ask.Stop()
	began, fresh, key, batches := time.Now(), r.Count == 0, r.Key(job), len(r.Batches)
	p := patience{key: AttemptOf(key), busy: time.Duration(len(r.Cohort)) * nodeLoad,
		lastTime: func(node string) time.Duration { return rs.responseTimes.of(job, r.Kind, node) }}
	for {
		changed, declined := rs.Replica.Changed(), rs.Declines.changed()
		s := rs.Replica.State()
		now := s.Jobs[job].Find(r.Number, r.Attempt)
		p.note(time.Since(began), len(now.Batches) > batches, now.Count >= spec.MinimumCohort)
		if fresh {
			rs.responseTimes.note(s, job, r.Kind, now.Batches[batches:], p.open)
		}
		batches = len(now.Batches)
		left := slices.DeleteFunc(rs.awaited(s, now, p.key, p.declined), p.isGone)
		if now.Phase != state.PhaseOpen || now.Full() || len(left) == 0 {
			return "", nil
		}
		usual := duration
		if p.enough && rs.Config.Available == nil {
			usual = rs.responseTimes.waitLimit(job, r.Kind, left, duration)
		}
		if p.open > usual && p.open < longest && !p.lasts(left) {
			rs.responseTimes.cut(job, r.Kind, left, p.open)
			return " in " + p.open.Truncate(time.Second).String(), nil
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-over.C:
			return " in " + longest.String(), nil
		case <-changed:
		case <-declined:
		case <-ask.C:
			p.see(rs.look(ctx, s, key, time.Since(began)), time.Since(began))
		}
	}
}

// awaited lists the nodes that may still send an update in an open attempt: those invited that have
// not sent one, declined or been revoked.
func (rs *Rounds) awaited(
	s *state.State, r *state.Round, key Attempt, declinedElsewhere []string,
) (nodes []string) {
	declined := map[string]bool{}
	for _, node := range append(rs.Declines.Nodes(key), declinedElsewhere...) {
		declined[node] = true
	}
	for _, node := range r.Cohort {
		if _, counted := r.Accepted[node]; !counted && !declined[node] && !s.Nodes[node].Revoked {
			nodes = append(nodes, node)
		}
	}
	return nodes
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
