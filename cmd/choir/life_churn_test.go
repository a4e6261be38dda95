package main

import (
	"encoding/json"
	"slices"
	"time"

	"choir.example/node/store"
)

// lifeFailure is a failure that a shop has when it next reaches a step of a masked round.
type lifeFailure struct{ job, step string }

// failInStep cuts a shop's connection if it has reached the step of its planned failure.
func (s *lifeShop) failInStep(job string, _ uint64, _ uint32, step string) {
	if f := s.failure.Load(); f != nil && *f == (lifeFailure{job, step}) &&
		s.failure.CompareAndSwap(f, nil) {
		s.line.Cut(40 * time.Second)
	}
}

// churn runs a recurring masked network. In each period, one shop is off or fails in mid-round, so
// the shops' only fixed set is incomplete. Every run must still decide on its model, without any
// command.
func (l *life) churn() bool {
	pinned := func(s *lifeShop) bool { return !s.pinned.IsZero() }
	if len(l.running()) < len(l.shops) || slices.ContainsFunc(l.shops, pinned) {
		return false
	}
	name := l.jobName()
	keys := "rounds: 3\nprivacy: {updates: masked}\nevery: 3m"
	if !l.submitAs(name, l.growth(), keys) {
		return false
	}
	l.settle()
	before := l.showChurned(name)
	if !before.Terms.Differences || len(before.Runs) == 0 || before.Runs[0].Outcome != "released" {
		return false
	}
	for period := range 3 {
		s := pick(l, l.shops...)
		for _, other := range l.shops {
			l.setSchema(other)
			l.importRows(other, store.Train, 40, false)
		}
		if period == 1 {
			step := pick(l, "keys", "shares", "input", "confirm", "unmask")
			l.tell("   %s fails in step %s", s.name, step)
			s.failure.Store(&lifeFailure{name, step})
		} else {
			l.tell("   %s is off", s.name)
			l.switchOff(s)
		}
		before = l.awaitChurnedRun(name, len(before.Runs))
		if s.node == nil {
			l.switchOn(s)
		}
		l.settle()
	}
	return true
}

type churnedJob struct {
	State, Reason string
	Terms         struct{ Differences bool }
	Runs          []struct{ Outcome string }
}

func (l *life) showChurned(name string) (j churnedJob) {
	l.must(json.Unmarshal([]byte(l.choir("job show %s -o json", name)), &j))
	return j
}

// awaitChurnedRun waits until a job has ended a run after the given number of runs.
func (l *life) awaitChurnedRun(name string, runs int) (j churnedJob) {
	for range 30 {
		time.Sleep(20 * time.Second)
		l.listReleases() // while the rows are those of the run
		if j = l.showChurned(name); len(j.Runs) == runs || j.State != "resting" {
			continue
		}
		for _, run := range j.Runs[runs:] {
			if run.Outcome == "failed" || run.Outcome == "held" {
				l.failf(ruleWorks, "a run of %s is %s: %s", name, run.Outcome, j.Reason)
			}
		}
		l.counts["runs decided under churn"]++
		return j
	}
	if !l.isOnHold(name) {
		l.failf(ruleWorks, "job %s ends no run: %s", name, j.Reason)
	}
	return j
}

// isOnHold reports whether a job waits for a person because of another job's release.
func (l *life) isOnHold(name string) bool { return l.last(lifeRelease.isPublished).Job != name }
