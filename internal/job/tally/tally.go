// Package tally accumulates the time and network traffic of a job from the measurements in the
// log's commands. It is part of the replicated state machine, so its functions are deterministic
// and have no side effects. The totals are informational: no decision depends on them, so a
// measurement is never rejected.
package tally

import (
	"maps"

	choirv1 "choir.example/proto/choir/v1"
)

// Job holds the time and traffic totals of a job. Its size grows only with the number of
// coordinators. The zero value has no measurements.
type Job struct {
	Run   Usage `json:",omitzero"` // the current or most recent run
	Total Usage `json:",omitzero"`

	At      int64 `json:",omitempty"` // time of the last measurement, in Unix milliseconds
	Working bool  `json:",omitempty"` // the job was active at time At
	Due     bool  `json:",omitempty"` // the next round starts a new run

	Counted map[string]Reading `json:",omitempty"` // the last reading of each coordinator
}

// Usage is the time and traffic of one or more runs. It mirrors choirv1.Usage.
type Usage struct {
	Started                int64  `json:",omitempty"`
	Runs, Ms, Up, Down     uint64 `json:",omitempty"`
	LacksBytes, LacksStart bool   `json:",omitempty"`
}

// Reading holds the last values of a coordinator process's traffic counters that were added to the
// totals. The counters only increase, so the next reading makes up for a lost one, and a repeated
// reading adds nothing.
type Reading struct {
	Process  uint64
	Since    uint64 // index of the first log entry that mentioned the process
	Up, Down uint64 `json:",omitempty"`
}

// Change describes how a command with a measurement affected its job.
type Change struct {
	Index         uint64 // index of the command's log entry
	Worked, Works bool   // whether the job was active before, and after, the command
	InRound       bool   // a round was open before or after the command
	HadRounds     bool   // the job had opened a round before the command
	Woke          bool   // the command woke the idle job for a new run
	IsVoter       func(coordinator string) bool
}

// After returns the totals after a command, and the number of milliseconds that the job has been
// active since the last measurement. It does not modify j.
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

// newBytes returns the traffic in the readings that has not been counted yet, and marks it as
// counted.
func (j *Job) newBytes(readings []*choirv1.TrafficReading, c Change) (add Usage) {
	counted := map[string]Reading{}
	maps.Copy(counted, j.Counted)
	maps.DeleteFunc(counted, func(name string, _ Reading) bool { return !c.IsVoter(name) })
	add.LacksBytes = len(counted) < len(j.Counted)
	for _, r := range readings {
		last, known := counted[r.Coordinator]
		restarted := known && r.Process != last.Process
		// Ignore readings from non-voters, and readings that may predate the coordinator's restart.
		if !c.IsVoter(r.Coordinator) || restarted && r.Applied < last.Since {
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
		j.Counted = nil // match the value that a restored snapshot has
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

// elapsedMs returns the milliseconds between two times, or 0 if the difference is negative. The
// times may come from different clocks.
func elapsedMs(from, to int64) uint64 { return uint64(max(to-from, 0)) }

// Messages returns the usage of the current or most recent run, and the usage of all runs. The now
// argument is the current time in Unix milliseconds. The first result is nil if nothing has been
// measured. The second is nil unless there have been several runs.
func (j Job) Messages(now int64, works bool) (run, total *choirv1.Usage) {
	var since Usage
	if j.Working && !j.Due {
		// A recall or a halt stops the job without a final measurement, so its traffic count is
		// incomplete.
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
