// Package tally adds up the running time and network traffic of a job. Some commands in the
// replicated log, such as those that open and close rounds, carry a timestamp and the coordinators'
// traffic counters (a measurement).
//
// The package is part of the replicated state machine, so its functions are deterministic and have
// no side effects. The totals are only displayed and no decision depends on them, so a measurement
// is never rejected.
package tally

import (
	"maps"

	choirv1 "choir.example/proto/choir/v1"
)

// Job holds the time and traffic totals of a job. Its size grows only with the number of
// coordinators. The zero value has no measurements.
type Job struct {
	Run   Usage `json:",omitzero"` // time and traffic of the current or most recent run
	Total Usage `json:",omitzero"`

	At      int64 `json:",omitempty"` // time of the last measurement, in Unix milliseconds
	Working bool  `json:",omitempty"` // true if the job was running at the last measurement
	Due     bool  `json:",omitempty"` // true if the job's next round is the first of a new run

	// Counted holds the traffic counters that have already been added to the totals, keyed by
	// coordinator name.
	Counted map[string]Reading `json:",omitempty"`
}

// Usage is the time and traffic of one or more runs. It mirrors choirv1.Usage.
type Usage struct {
	Started                int64  `json:",omitempty"`
	Runs, Ms, Up, Down     uint64 `json:",omitempty"`
	LacksBytes, LacksStart bool   `json:",omitempty"`
}

// Reading holds the last values of one coordinator's traffic counters that were added to the job's
// totals. The counters are cumulative for the lifetime of the coordinator's process. A lost or
// duplicated report therefore does not distort the totals.
type Reading struct {
	Process  uint64
	Since    uint64 // index of the first Raft log entry in which this process reported counters
	Up, Down uint64 `json:",omitempty"`
}

// Change describes how a command in the replicated log changed a job's state. Job.After uses it to
// decide which time and traffic to count.
type Change struct {
	Index         uint64 // index of the command's log entry
	Worked, Works bool   // whether the job was active before (Worked) and after (Works) the command
	InRound       bool   // true if the job had an open round just before or just after the command
	HadRounds     bool   // true if the job had opened any round before the command
	Woke          bool   // true if the command started a new run of an idle recurring job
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

// newBytes returns the traffic that the coordinators have counted since their previous readings. It
// stores the new readings in j.Counted, so that no byte is counted twice.
func (j *Job) newBytes(readings []*choirv1.TrafficReading, c Change) (add Usage) {
	counted := map[string]Reading{}
	maps.Copy(counted, j.Counted)
	maps.DeleteFunc(counted, func(name string, _ Reading) bool { return !c.IsVoter(name) })
	add.LacksBytes = len(counted) < len(j.Counted)
	for _, r := range readings {
		last, known := counted[r.Coordinator]
		restarted := known && r.Process != last.Process
		// Ignore counters from a coordinator that is not a voting member of the cluster. If a
		// coordinator has restarted, also ignore counters that may date from before the restart.
		// Their bytes could otherwise be counted twice.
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
		// Use nil rather than an empty map, so that the state is identical after it is restored
		// from a snapshot.
		j.Counted = nil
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

// Messages returns the job's usage as protobuf messages. `run` covers the current or most recent
// run, and is nil if nothing has been measured. `total` covers all runs, and is nil unless there
// have been several. `now` is the current time in Unix milliseconds.
func (j Job) Messages(now int64, works bool) (run, total *choirv1.Usage) {
	var since Usage
	if j.Working && !j.Due {
		// The job was running at the last measurement. If it has stopped since, for example because
		// of a recall order, its final traffic was never measured. Mark the byte counts as
		// incomplete in that case.
		since.LacksBytes = !works
		if works {
			since.Ms = elapsedMs(j.At, now)
		}
	}
	message := func(u Usage) *choirv1.Usage {
		u.add(since)
		return u.Message()
	}
	if j.Total.Runs > 0 {
		run = message(j.Run)
	}
	if j.Total.Runs > 1 {
		total = message(j.Total)
	}
	return run, total
}

// Message returns nil if nothing was measured.
func (u Usage) Message() *choirv1.Usage {
	if u.Runs == 0 {
		return nil
	}
	return &choirv1.Usage{StartedMs: u.Started, Ms: u.Ms, Up: u.Up, Down: u.Down,
		LacksBytes: u.LacksBytes, LacksStart: u.LacksStart, Runs: u.Runs}
}
