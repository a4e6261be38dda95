package presence

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	failureRetention = time.Hour // how long a trainer's last lines stay in memory
	maxFailures      = 8         // nodes of a job whose lines are kept
	maxFailureLines  = 11        // ten of output, and the error
)

// trainerFailures has the last lines of failed trainers. They may hold rows, so nothing may save or
// log them.
type trainerFailures struct {
	mu   sync.Mutex // guards jobs
	jobs map[string]*jobFailures
}

type jobFailures struct {
	latest []*choirv1.TrainerFailure // the oldest first; they never change
	expiry *time.Timer               // fires when the oldest is due, or earlier
}

// NoteTrainerFailures keeps the lines that a node sends with its declines. The job may have ended,
// because the declines of other nodes can end it.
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

// expire forgets a job's old failures, and sets the timer for the next one.
func (p *Tracker) expire(job string) {
	all := &p.failures
	all.mu.Lock()
	defer all.mu.Unlock()
	of := all.jobs[job]
	for ; len(of.latest) > 0; of.latest = slices.Delete(of.latest, 0, 1) {
		age := p.cfg.Now().Sub(time.UnixMilli(of.latest[0].HeardMs))
		if age >= 0 && age < failureRetention { // a clock that was set back prolongs nothing
			of.expiry.Reset(failureRetention - age)
			return
		}
	}
	delete(all.jobs, job)
}

// withFailure adds a bounded and printable copy of f to a list that is ordered by time. The list
// keeps the latest failure of each node, for maxFailures nodes.
func withFailure(
	list []*choirv1.TrainerFailure, f *choirv1.TrainerFailure,
) []*choirv1.TrainerFailure {
	clean := &choirv1.TrainerFailure{Node: printable(f.Node), Round: f.Round, HeardMs: f.HeardMs}
	for _, line := range f.Lines[max(0, len(f.Lines)-maxFailureLines):] {
		line = strings.ToValidUTF8(line[:min(len(line), maxText)], "")
		clean.Lines = append(clean.Lines, strings.Clone(printable(line))) // frees a long line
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

// LocalTrainerFailures returns the failures in a job that this coordinator has heard of.
func (p *Tracker) LocalTrainerFailures(job string) []*choirv1.TrainerFailure {
	p.failures.mu.Lock()
	defer p.failures.mu.Unlock()
	if of := p.failures.jobs[job]; of != nil {
		return slices.Clone(of.latest)
	}
	return nil
}

// TrainerFailures returns the latest failures in a job that any coordinator has heard of.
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
