package rounds

import (
	"context"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/job/tally"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// ProposeAsLeader is like Proposer.ProposeAsLeader but first attaches time and traffic measurements
// to the command, where applicable.
func (rs *Rounds) ProposeAsLeader(ctx context.Context, cmd *choirv1.Command) error {
	rs.Measure(ctx, cmd)
	return rs.Proposer.ProposeAsLeader(ctx, cmd)
}

// Measure attaches the current time and the job's network traffic so far to a Raft command. It does
// this for commands that start or end a round or a job's work.
//
// The traffic includes the other coordinators' byte counts. These counts are normally fetched while
// the next round is planned. Measure fetches them itself if this may be the last round.
func (rs *Rounds) Measure(ctx context.Context, cmd *choirv1.Command) {
	s, job := rs.Replica.State(), tally.JobOf(cmd)
	if job == "" || rs.meter.Of(job) == nil || s.Jobs[job] == nil {
		return
	}
	j, m := s.Jobs[job], &choirv1.Measurement{Complete: len(s.Coordinators) == 1}
	m.TimeMs = rs.Config.Now().UnixMilli()
	goesOn := cmd.GetOpenRound() != nil ||
		cmd.GetCloseRound() != nil && j.State == state.JobRunning && !j.Stopping
	if !goesOn && !m.Complete {
		replies := rs.Peers.AskResponsive(ctx, s.Coordinators, &choirv1.PresenceRequest{Job: job})
		m.Complete = rs.meter.RecordPeers(job, replies) == len(s.Coordinators)-1
	}
	m.Traffic = rs.meter.Readings(job)
	if r := j.Active(); r != nil && (cmd.GetCloseRound() != nil || cmd.GetAbandonRound() != nil) {
		m.Steps, m.Straggler = rs.waits.of(attempt.Of(r.Key(job)))
		// The round started under an earlier leader, so this leader's wait times are incomplete.
		// Omit them.
		if r.Term != rs.Replica.Term() {
			m.Steps = nil
		}
	}
	cmd.Measurement = m
	// The measurement is optional, so drop it if it makes the command too large for the Raft log.
	if _, err := state.Encode(cmd); err != nil {
		cmd.Measurement = nil
	}
}

// Usage returns the time and traffic of a job's current or last run, and the totals over all its
// runs.
func Usage(j *state.Job, now time.Time) (run, total *choirv1.Usage) {
	return j.Tally.Messages(now.UnixMilli(), HasWork(j) && j.Wakes == 0)
}

// waitTimes holds how long the leader has waited for nodes in each job's open attempt. The zero
// value is empty.
type waitTimes struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]*attemptWaits
}

type attemptWaits struct {
	id        attempt.ID
	steps     []*choirv1.StepTime
	straggler *choirv1.Straggler
}

// add records how long the leader waited for one step of an attempt.
func (w *waitTimes) add(
	id attempt.ID, step choirv1.Step, took time.Duration, last *choirv1.Straggler,
) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byJob == nil {
		w.byJob = map[string]*attemptWaits{}
	}
	a := w.byJob[id.Job]
	if a == nil || a.id != id {
		a = &attemptWaits{id: id}
		w.byJob[id.Job] = a
	}
	if !slices.ContainsFunc(a.steps, func(s *choirv1.StepTime) bool { return s.Step == step }) {
		a.steps = append(a.steps, &choirv1.StepTime{Step: step})
	}
	for _, s := range a.steps {
		if s.Step == step {
			s.Ms += uint64(took.Milliseconds())
		}
	}
	if last.GetMs() > a.straggler.GetMs() {
		a.straggler = last
	}
}

// of returns a copy of the times that the leader waited in each step of an attempt. It does not
// delete the times. They are attached to the command that ends the attempt, and that command may
// have to be proposed again.
func (w *waitTimes) of(id attempt.ID) (steps []*choirv1.StepTime, last *choirv1.Straggler) {
	w.mu.Lock()
	defer w.mu.Unlock()
	a := w.byJob[id.Job]
	if a == nil || a.id != id {
		return nil, nil
	}
	for _, s := range a.steps {
		steps = append(steps, &choirv1.StepTime{Step: s.Step, Ms: s.Ms})
	}
	return steps, a.straggler
}

// forget deletes the wait times of an attempt that is over.
func (w *waitTimes) forget(id attempt.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.byJob[id.Job]; a != nil && a.id == id {
		delete(w.byJob, id.Job)
	}
}

// stragglerTracker finds the stragglers of one step of a round: the last nodes that the leader was
// waiting for.
type stragglerTracker struct {
	asked  int    // number of nodes in the step
	node   string // one of the stragglers
	nodes  int    // number of stragglers
	missed bool   // missed is true if the stragglers have not responded.
	// `since` is the time at which only the stragglers had yet to respond. It is measured from the
	// start of the step.
	since time.Duration
}

// note records the nodes that have just responded and the nodes that the step is still waiting for.
func (l *stragglerTracker) note(open time.Duration, arrived, awaited []string) {
	switch {
	case len(awaited) > 0:
		if len(arrived) > 0 || len(awaited) < l.nodes {
			l.since = open
		}
		l.node, l.nodes, l.missed = awaited[0], len(awaited), true
	case len(arrived) > 0 && l.missed:
		l.node, l.nodes, l.missed = arrived[0], len(arrived), false
	}
}

// straggler reports which nodes the leader waited for last in a step of a round, and how long it
// waited for them. It returns nil if the leader did not have to wait, or if all responses arrived
// together.
func (l *stragglerTracker) straggler(took time.Duration) *choirv1.Straggler {
	if l.nodes == 0 || l.nodes > 1 && !l.missed && (l.nodes == l.asked || l.since == 0) {
		return nil
	}
	return &choirv1.Straggler{Node: l.node, Others: uint32(l.nodes - 1), Missed: l.missed,
		Ms: uint64((took - l.since).Milliseconds())}
}
