// Package tally adds up the times and bytes of a job, from the measurements that the log's commands
// carry. It is part of the agreed state, so it is pure. The figures are for people: no decision
// depends on them, and so no measurement is ever refused.
package tally

import (
	"maps"

	choirv1 "choir.example/proto/choir/v1"
)

// Job is the tally of a job. It grows only with the number of coordinators. The zero value has
// measured nothing.
type Job struct {
	Run   Usage `json:",omitzero"` // the present or last one
	Total Usage `json:",omitzero"`

	At      int64 `json:",omitempty"` // time of the last measurement, in Unix milliseconds
	Working bool  `json:",omitempty"` // the job had work then
	Due     bool  `json:",omitempty"` // the next round begins a new run

	Counted map[string]Reading `json:",omitempty"` // by coordinator
}

// Usage has the fields of choirv1.Usage.
type Usage struct {
	Started                int64  `json:",omitempty"`
	Runs, Ms, Up, Down     uint64 `json:",omitempty"`
	LacksBytes, LacksStart bool   `json:",omitempty"`
}

// Reading is how far the counters of a coordinator's process are in the tally. Counters only rise,
// so a reading that is lost is made up for by the next, and one that is repeated adds nothing.
type Reading struct {
	Process  uint64
	Since    uint64 // index of the entry that first named the process
	Up, Down uint64 `json:",omitempty"`
}

// Change is what a command with a measurement did to its job.
type Change struct {
	Index         uint64 // of its entry
	Worked, Works bool   // the job had work before it, and has work after it
	InRound       bool   // a round was open before it, or is after it
	HadRounds     bool   // the job had opened a round before it
	Woke          bool   // it ended the job's rest, for a new run
	IsVoter       func(coordinator string) bool
}

// After returns the tally after a command, and for how many milliseconds the job has worked since
// the last measurement. It does not change j.
func (j Job) After(m *choirv1.Measurement, c Change) (_ Job, worked uint64) {
	add := j.newBytes(m.Traffic, c)
	measuring := j.Run.Runs > 0 && !j.Due && j.Working && c.Worked
	if measuring {
		add.Ms = elapsedMs(j.At, m.TimeMs)
	}
	add.LacksBytes = measuring && (add.LacksBytes || !c.Works && !m.Complete)
	if j.Run.Runs > 0 {
		j.Run.add(add)
		j.Total.add(add)
	}
	if c.InRound && (j.Run.Runs == 0 || j.Due) {
		j.begin(m.TimeMs, c.HadRounds)
	}
	j.At, j.Working, j.Due = m.TimeMs, c.Works, j.Due || c.Woke
	return j, add.Ms
}

// newBytes returns the bytes that are new in some readings.
func (j *Job) newBytes(readings []*choirv1.TrafficReading, c Change) (add Usage) {
	counted := map[string]Reading{}
	maps.Copy(counted, j.Counted)
	maps.DeleteFunc(counted, func(name string, _ Reading) bool { return !c.IsVoter(name) })
	add.LacksBytes = len(counted) < len(j.Counted)
	for _, r := range readings {
		last, known := counted[r.Coordinator]
		restarted := known && r.Process != last.Process
		if !c.IsVoter(r.Coordinator) || restarted && r.Applied < last.Since { // it may be the older one
			continue
		}
		if restarted || !known {
			last = Reading{Process: r.Process, Since: c.Index}
		}
		up, down := max(r.Up, last.Up), max(r.Down, last.Down)
		add.add(Usage{Up: up - last.Up, Down: down - last.Down, LacksBytes: restarted})
		counted[r.Coordinator] = Reading{last.Process, last.Since, up, down}
	}
	j.Counted = counted
	if len(counted) == 0 {
		j.Counted = nil // as a snapshot restores it
	}
	return add
}

func (j *Job) begin(now int64, hadRounds bool) {
	if j.Total.Runs == 0 {
		j.Total = Usage{Started: now, LacksStart: hadRounds}
	}
	j.Total.Runs++
	j.Run = Usage{Started: now, Runs: 1, LacksStart: hadRounds && !j.Due}
	j.Due = false
}

func (u *Usage) add(more Usage) {
	u.Ms, u.Up, u.Down = u.Ms+more.Ms, u.Up+more.Up, u.Down+more.Down
	u.LacksBytes = u.LacksBytes || more.LacksBytes
}

// elapsedMs returns the milliseconds between two times. They may be of clocks that disagree.
func elapsedMs(from, to int64) uint64 { return uint64(max(to-from, 0)) }

// Messages describes the present or last run and all runs, at a time in Unix milliseconds. run is
// nil if nothing was measured, and total unless there are several runs.
func (j Job) Messages(now int64, works bool) (run, total *choirv1.Usage) {
	var since Usage
	if j.Working && !j.Due {
		// a recall or a halt ends the work without a measurement
		since.LacksBytes = !works
		if works {
			since.Ms = elapsedMs(j.At, now)
		}
	}
	message := func(u Usage) *choirv1.Usage {
		u.add(since)
		return &choirv1.Usage{StartedMs: u.Started, Ms: u.Ms, Up: u.Up, Down: u.Down,
			LacksBytes: u.LacksBytes, LacksStart: u.LacksStart, Runs: u.Runs}
	}
	if j.Total.Runs > 0 {
		run = message(j.Run)
	}
	if j.Total.Runs > 1 {
		total = message(j.Total)
	}
	return run, total
}
