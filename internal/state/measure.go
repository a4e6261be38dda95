package state

import (
	"choir.example/internal/job/tally"
	choirv1 "choir.example/proto/choir/v1"
)

// measure adds the time and traffic measurements of an applied command to its job's Tally. `old`
// holds the jobs as they were before the command.
func (t *transition) measure(old map[string]*Job, c *choirv1.Command) {
	m, name := c.Measurement, tally.JobOf(c)
	was := old[name]
	if m.GetTimeMs() <= 0 || was == nil {
		return
	}
	j, err := t.editJob(name)
	if err != nil {
		return
	}
	var worked uint64
	j.Tally, worked = j.Tally.After(m, tally.Change{
		Index: t.index, Worked: was.isActive(), Works: j.isActive(), HadRounds: was.Attempts() > 0,
		InRound: was.Active() != nil || j.Active() != nil,
		Woke:    was.Wakes > 0 && j.Wakes == 0 && !was.Ending.Resumes,
		IsVoter: func(name string) bool {
			_, ok := t.Coordinator(name)
			return ok
		},
	})
	switch {
	case was.Active() == nil && j.Active() != nil:
		j.editLastRound().Time = &tally.Round{Opened: m.TimeMs, Before: worked}
	case was.Active() != nil && j.Active() == nil:
		r := j.editLastRound()
		r.Time = r.Time.End(m, r.Invites)
	}
}

// isActive reports whether a job is working rather than idle, paused or ended. A working job has an
// open round, or is about to open a round or publish a release.
func (j *Job) isActive() bool { return j.Active() != nil || j.State == JobRunning && j.Wakes == 0 }
