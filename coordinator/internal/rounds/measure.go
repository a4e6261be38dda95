package rounds

import (
	"context"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/internal/job/tally"
	choirv1 "choir.example/proto/choir/v1"
)

// ProposeAsLeader is the proposer's, but the command carries a measurement if it can.
func (rs *Rounds) ProposeAsLeader(ctx context.Context, cmd *choirv1.Command) error {
	rs.Measure(ctx, cmd)
	return rs.Proposer.ProposeAsLeader(ctx, cmd)
}

// Measure adds the time and the traffic so far to a command that begins or ends a round or a job's
// work. It asks the other coordinators only if no round may follow, whose plan would ask them.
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
		if r.Term != rs.Replica.Term() { // this leader has seen only a part
			m.Steps = nil
		}
	}
	cmd.Measurement = m
	if _, err := state.Encode(cmd); err != nil { // a command of the largest size does without
		cmd.Measurement = nil
	}
}

// Usage describes the times and bytes of a job's present or last run, and of all its runs.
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

// add records a wait that has ended.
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

// of returns a copy of an attempt's waits. They stay, as its end may be proposed again.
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

// forget drops the waits of an attempt that is over.
func (w *waitTimes) forget(id attempt.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.byJob[id.Job]; a != nil && a.id == id {
		delete(w.byJob, id.Job)
	}
}

// stragglerTracker follows a step, to tell for whom it waited last.
type stragglerTracker struct {
	asked  int           // nodes of the step
	node   string        // one of the last nodes
	nodes  int           // their number
	missed bool          // they have not answered
	since  time.Duration // from the step's beginning until only they were left
}

// note takes the nodes that have just answered, and those for which the step still waits.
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

// straggler returns nil if the step did not wait, or all its nodes answered in one batch.
func (l *stragglerTracker) straggler(took time.Duration) *choirv1.Straggler {
	if l.nodes == 0 || l.nodes > 1 && !l.missed && (l.nodes == l.asked || l.since == 0) {
		return nil
	}
	return &choirv1.Straggler{Node: l.node, Others: uint32(l.nodes - 1), Missed: l.missed,
		Ms: uint64((took - l.since).Milliseconds())}
}
