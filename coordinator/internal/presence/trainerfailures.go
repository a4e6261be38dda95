package presence

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	failureRetention = time.Hour // how long a failed trainer's output stays in memory
	maxFailures      = 8         // maximum number of nodes per job whose output is kept
	// A failure keeps ten lines of the trainer's output, plus the error message.
	maxFailureLines = 11
)

// trainerFailures holds the last output lines of external trainers that failed. The lines may
// contain private rows, so they must never be saved or logged.
type trainerFailures struct {
	mu   sync.Mutex // guards jobs
	jobs map[string]*jobFailures
}

type jobFailures struct {
	// latest holds each node's most recent failure, oldest first. The elements must not be
	// modified.
	latest []*choirv1.TrainerFailure
	// expiry is the timer that deletes expired failures. It fires at or before the expiry of the
	// oldest failure.
	expiry *time.Timer
}

// NoteTrainerFailures stores the output of a failed external trainer, which a node sends when it
// declines a task. It also accepts output for a job that has ended, because the same failure on
// other nodes may already have ended the job.
func (p *Tracker) NoteTrainerFailures(s *state.State, node string, reported []*choirv1.Decline) {
	for _, d := range reported[:min(len(reported), MaxDeclines)] {
		if len(d.TrainerLines) > 0 && s.Jobs[d.Key.GetJob()] != nil {
			p.keepFailure(d.Key.Job, &choirv1.TrainerFailure{Node: node, Round: d.Key.Round,
				HeardMs: p.cfg.Now().UnixMilli(), Lines: d.TrainerLines})
		}
	}
}

func (p *Tracker) keepFailure(job string, f *choirv1.TrainerFailure) {
	all := &p.failures
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.jobs == nil {
		all.jobs = map[string]*jobFailures{}
	}
	if all.jobs[job] == nil {
		all.jobs[job] = &jobFailures{expiry: time.AfterFunc(failureRetention, func() { p.expire(job) })}
	}
	all.jobs[job].latest = withFailure(all.jobs[job].latest, f)
}

// expire deletes a job's expired failures and sets the timer for the next expiry.
func (p *Tracker) expire(job string) {
	all := &p.failures
	all.mu.Lock()
	defer all.mu.Unlock()
	of := all.jobs[job]
	for ; len(of.latest) > 0; of.latest = slices.Delete(of.latest, 0, 1) {
		age := p.cfg.Now().Sub(time.UnixMilli(of.latest[0].HeardMs))
		// A negative age means that the clock was set back. Such a failure is deleted too, so that
		// a clock change cannot keep private output in memory for longer.
		if age >= 0 && age < failureRetention {
			of.expiry.Reset(failureRetention - age)
			return
		}
	}
	delete(all.jobs, job)
}

// withFailure adds a truncated, printable copy of f to a list that is sorted by time. The list
// keeps only the latest failure of each node, for at most maxFailures nodes.
func withFailure(
	list []*choirv1.TrainerFailure, f *choirv1.TrainerFailure,
) []*choirv1.TrainerFailure {
	clean := &choirv1.TrainerFailure{Node: printable(f.Node), Round: f.Round, HeardMs: f.HeardMs}
	for _, line := range f.Lines[max(0, len(f.Lines)-maxFailureLines):] {
		line = strings.ToValidUTF8(line[:min(len(line), maxText)], "")
		// Clone the truncated line. A substring would keep the whole original string in memory.
		clean.Lines = append(clean.Lines, strings.Clone(printable(line)))
	}
	var older, newer []*choirv1.TrainerFailure
	for _, other := range list {
		switch {
		case other.HeardMs > f.HeardMs && other.Node == clean.Node:
			return list
		case other.HeardMs > f.HeardMs:
			newer = append(newer, other)
		case other.Node != clean.Node:
			older = append(older, other)
		}
	}
	list = append(append(older, clean), newer...)
	return slices.Delete(list, 0, max(0, len(list)-maxFailures))
}

// LocalTrainerFailures returns a job's trainer failures that were reported to this coordinator.
func (p *Tracker) LocalTrainerFailures(job string) []*choirv1.TrainerFailure {
	p.failures.mu.Lock()
	defer p.failures.mu.Unlock()
	if of := p.failures.jobs[job]; of != nil {
		return slices.Clone(of.latest)
	}
	return nil
}

// TrainerFailures returns a job's latest trainer failures that were reported to any coordinator.
func (p *Tracker) TrainerFailures(
	ctx context.Context, s *state.State, job string,
) []*choirv1.TrainerFailure {
	all := p.LocalTrainerFailures(job)
	for _, reply := range p.cfg.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Job: job, TrainerFailures: true}) {
		for _, f := range reply.TrainerFailures {
			all = withFailure(all, f)
		}
	}
	return all
}
