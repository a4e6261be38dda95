package coordinator

import (
	"context"
	"slices"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
)

// watch runs until ctx is done, and reacts to each change of the replicated state. It reports the
// changes to the Observer, and frees the resources of finished rounds. It finds changes by
// comparing two states, which may be several commands apart, so events are only approximately in
// log order.
func (c *Coordinator) watch(ctx context.Context) {
	// The state that was loaded at startup counts as a change too. It may have an open round, and
	// finished rounds whose blobs are still on the disk.
	seen := state.New()
	for {
		changed := c.replica.Changed()
		now := c.replica.State()
		c.report(seen, now)
		if rounds.ShouldNotify(seen, now) {
			c.rounds.Notifier.Notify()
		}
		seen = now
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// report notifies the Observer of the changes to jobs and releases. It finds them by comparing two
// versions of the replicated state, `old` and `now`.
func (c *Coordinator) report(old, now *state.State) {
	for name, j := range now.Jobs {
		if was := old.Jobs[name]; was != j {
			c.reportJob(was, j)
		}
	}
	for name, was := range old.Jobs {
		if now.Jobs[name] == nil {
			unused := slices.Concat(was.Models(), idleBlobs(was), []state.Digest{was.Strategy})
			c.blobKeeper.obsolete.add(c.deps.Now(), unused...)
		}
	}
	for model, rs := range now.Releases {
		for i, was := range old.Releases[model] {
			if rs[i].Deleted && !was.Deleted {
				for _, v := range was.Variants {
					c.blobKeeper.obsolete.add(c.deps.Now(), v.Blob)
				}
			}
		}
		for _, rel := range rs[len(old.Releases[model]):] {
			if f := c.deps.Observe.Released; f != nil {
				f(c.cfg.Name, model, rel.Version)
			}
		}
	}
}

func (c *Coordinator) reportJob(was, now *state.Job) {
	if was != nil {
		c.blobKeeper.obsolete.add(c.deps.Now(), droppedShadows(was, now)...)
	}
	c.rounds.NoteProgress(was, now)
	before := retainedRounds(was, now)
	for i, r := range now.Rounds {
		var old *state.Round
		if i < len(before) {
			old = before[i]
		}
		if old != r {
			c.reportRound(now.Name, old, r)
		}
	}
}

// retainedRounds returns was.Rounds without the old rounds that the job has since dropped. `was` is
// an earlier version of the job, or nil, and `now` is the current version. Each round has the same
// index in the result as in `now.Rounds`.
func retainedRounds(was, now *state.Job) []*state.Round {
	if was == nil {
		return nil
	}
	return was.Rounds[min(max(now.Dropped-was.Dropped, 0), len(was.Rounds)):]
}

func (c *Coordinator) reportRound(job string, old, now *state.Round) {
	e, o := roundEvent(job, now), c.deps.Observe
	if old == nil {
		c.rounds.Openings.Note(now.Key(job), c.deps.Now(), c.replica.Term())
		if o.RoundOpened != nil {
			o.RoundOpened(c.cfg.Name, e)
		}
	}
	known := 0
	if old != nil {
		known = len(old.Batches)
	}
	if o.BatchApplied != nil && len(now.Batches) > known {
		for _, b := range now.Batches[known:] {
			o.BatchApplied(c.cfg.Name, e,
				BatchEvent{Index: b.Index, Term: b.Term, Coordinator: b.Coordinator, Nodes: b.Nodes})
		}
	}
	if now.Over() && (old == nil || !old.Over()) {
		c.blobKeeper.obsolete.add(c.deps.Now(), rounds.Blobs(now)...)
		if c.endedSinceStart(now) {
			c.roundEnded(job, now)
		}
	}
	if now.Over() {
		c.rounds.Forget(job, now)
	}
	if o.RoundClosed != nil && now.Phase == state.PhaseClosed &&
		(old == nil || old.Phase != state.PhaseClosed) {
		o.RoundClosed(c.cfg.Name, e)
	}
}

// roundEnded updates the metrics for a round that has ended. On the leader, it also logs the round.
func (c *Coordinator) roundEnded(job string, r *state.Round) {
	c.metrics.rounds.WithLabelValues(rpc.KindName(r.Kind), r.Phase).Inc()
	if m := r.Masks; m != nil && m.Void {
		c.metrics.void.Inc()
	} else {
		t := m.Totals()
		if r.Phase == state.PhaseClosed {
			c.metrics.groupsLeftOut.Add(float64(t.Groups - t.GroupsCounted))
		}
	}
	defer c.rounds.Openings.Forget(job)
	if r.Phase == state.PhaseClosed && r.Opened > c.freshness.firstFreshState().Index {
		// This round opened after the coordinator had caught up with the Raft log, so its duration
		// can be measured. For earlier rounds, the coordinator does not know the real opening time.
		took := c.deps.Now().Sub(c.rounds.Openings.Of(r.Key(job)).At)
		c.metrics.roundSeconds.WithLabelValues(rpc.KindName(r.Kind)).Set(took.Seconds())
	}
	if leader, _ := c.replica.Leader(); leader == c.cfg.Name {
		c.deps.Log.Info("round "+r.Phase, "job", job, "round", r.Number, "attempt", r.Attempt, "kind",
			rpc.KindName(r.Kind),
			"updates", r.Count, "invited", r.Invited, "reason", r.Reason)
	}
}

// endedSinceStart reports whether a round ended after this coordinator had started and caught up
// with the Raft log. Earlier rounds are reported at every start, and must not be counted in the
// metrics again.
func (c *Coordinator) endedSinceStart(r *state.Round) bool {
	start := c.freshness.firstFreshState()
	return start != nil && r.Ended > start.Index
}

func roundEvent(job string, r *state.Round) RoundEvent {
	return RoundEvent{Job: job, Round: r.Number, Attempt: r.Attempt, Kind: rpc.KindName(r.Kind)}
}
