package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"choir.example/internal/job/timetable"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// routine holds the job keys `at` and `keep_releases`. They are not part of the specification or
// the terms: nodes never see them, and a change applies at once and needs no approval.
type routine struct {
	KeepReleases uint32          `json:",omitempty"` // 0 keeps all
	At           string          `json:",omitempty"`
	Starts       timetable.Table `json:",omitempty"` // empty exactly if At is
	// Earliest is the time before which the next regular run does not start, or 0 until a run has
	// ended. A job with a fixed schedule keeps it when At changes, so a change gains no run.
	Earliest int64 `json:",omitempty"`
}

func routineOf(r *choirv1.JobRoutine) (routine, error) {
	starts := r.GetStartsMs()
	if (r.GetAt() == "") != (len(starts) == 0) || !slices.IsSorted(starts) {
		return routine{}, fmt.Errorf("%w: a time of day needs start times in order", ErrFormat)
	}
	return routine{KeepReleases: r.GetKeepReleases(), At: r.GetAt(), Starts: starts}, nil
}

// setRoutine changes a job's routine. It moves the next run, unless that is a retry or an operator
// has requested it.
func (t *transition) setRoutine(j *Job, c *choirv1.ControlJob) error {
	r, err := routineOf(c.Routine)
	if err != nil {
		return err
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: c.Action, Spec: sha256.Sum256(j.Spec)})
	if r.At == j.Routine.At {
		j.Routine.KeepReleases = r.KeepReleases
		return nil
	}
	if r.At != "" && j.HasFixedSchedule() {
		r.Earliest = j.Routine.Earliest
	}
	j.Routine = r
	if j.restsAsPlanned() && j.Wakes == j.Ending.Owed {
		spec := j.MustSpec()
		next := j.scheduleAfter(spec, j.Ending.Time)
		if r.At != "" { // a time of day that has passed does not start a run now
			next = r.Starts.First(max(next, min(c.TimeMs, j.Wakes)))
		}
		j.Wakes, j.Ending.Owed = next, next
	}
	return checkTime(c.TimeMs)
}

// scheduleAfter returns when the regular run starts that follows a run which ended at `ended`. The
// first call with a time of day also fixes the days on which the job runs.
func (j *Job) scheduleAfter(spec *choirv1.JobSpec, ended int64) int64 {
	r, every := &j.Routine, int64(spec.EveryMs)
	if r.At == "" {
		return ended + every
	}
	if r.Earliest == 0 {
		r.Earliest = j.earliestAfter(ended, every)
	}
	rested := ended + 1
	if j.HasFixedSchedule() { // no two runs in quick succession, even if the first was late
		rested = ended + every/2
	}
	// Budgets are kept per UTC day. With a whole interval between the days of two runs, a window has
	// at most mechanism.MaxRunsPerRow runs.
	if j.Declared().Privacy.Protects() {
		rested = max(rested, ended-ended%timetable.Day+every)
	}
	return r.next(rested, every)
}

// earliestAfter returns routine.Earliest after a run that was not on the job's timetable. The
// interval is shortened to reach the time of day, unless the job has a fixed schedule.
func (j *Job) earliestAfter(ended, every int64) int64 {
	if j.HasFixedSchedule() {
		return ended + every
	}
	return j.Routine.Starts.First(ended + max(every-timetable.Day, 1))
}

// next returns the first start at or after `from` on one of the job's days.
func (r *routine) next(from, every int64) int64 {
	// The interval may not be whole days while the update that changes it is pending.
	step := max((every+timetable.Day-1)/timetable.Day, 1) * timetable.Day
	start := r.Starts.First(r.Earliest)
	for start < from {
		start = r.Starts.Nearest(start + step)
	}
	return start
}

// advance uses up the starts that have passed when command c starts a run, and takes the leader's
// new timetable. Retries and early runs before the next start use up nothing.
func (r *routine) advance(c *choirv1.ControlJob, every int64) {
	if r.Earliest == 0 || c.TimeMs < r.Earliest {
		return
	}
	next := r.next(max(c.TimeMs, r.Starts.First(r.Earliest))+1, every)
	if fresh, err := routineOf(c.Routine); err == nil && fresh.At == r.At {
		r.Starts = fresh.Starts
	}
	r.Earliest = r.Starts.Nearest(next)
}

// WakesWithUpdate returns what Wakes would be with the interval of the job's pending update.
func (j *Job) WakesWithUpdate() int64 {
	was, every := int64(j.MustSpec().EveryMs), int64(j.Update.MustSpec().EveryMs)
	if j.Routine.At == "" || every == was {
		return j.Wakes - was + every
	}
	return j.Routine.Starts.First(j.earliestAfter(j.Ending.Time, every))
}
