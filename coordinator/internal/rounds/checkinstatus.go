package rounds

import (
	"context"
	"fmt"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
)

// admittingRound returns the round to which a job is admitting devices, or nil.
func admittingRound(j *state.Job) *state.Round {
	if !isCollecting(j) || !j.Declared().ChecksIn() || j.State != state.JobRunning {
		return nil
	}
	return j.Active()
}

// whyAwaitsCheckIns says what a round that admits devices still needs, and why devices declined it.
func (rs *Rounds) whyAwaitsCheckIns(
	ctx context.Context, s *state.State, j *state.Job, r *state.Round,
) *reasons.Reason {
	spec := j.MustSpec()
	goal := j.Declared().DeviceGoal(spec, r.Kind, r.Number)
	has := fmt.Sprintf("%d of %d updates", r.Count, goal)
	switch {
	case missingRows(spec, r) > 0:
		has = fmt.Sprintf("%d of %d validation rows (minimum_validation_rows)", r.Weight,
			spec.MinimumValidationRows)
	case goal == jobspec.AllDevices:
		has = fmt.Sprintf("%s, needs %d, and ends after %v without a new one (wait)",
			format.Count(r.Count, "update"), spec.MinimumCohort,
			time.Duration(spec.WaitMs)*time.Millisecond)
	}
	lack := fmt.Sprintf("round %d has %s; enrolled devices: %d", r.Number, has, s.DeviceCount())
	if j.Declared().Central() {
		lack += fmt.Sprintf(", with privacy budget left: %d", devicesWithBudget(s, j, r))
	}
	return reasons.Join(reasons.New(reasons.AwaitsNodes, lack),
		rs.presence.WhyDeclined(ctx, s, attempt.Of(r.Key(j.Name))))
}

// whyTooFewDevices explains why a device job cannot be expected to continue, or returns "". Waiting
// for devices is normal, so only a fleet that is too small or an overdue round counts.
func (rs *Rounds) whyTooFewDevices(ctx context.Context, s *state.State, j *state.Job) string {
	spec, r := j.MustSpec(), admittingRound(j)
	if n := s.DeviceCount(); n < int(spec.MinimumCohort) {
		return fmt.Sprintf("needs %s, but has %d", format.Count(spec.MinimumCohort, "enrolled device"), n)
	}
	since := rs.started
	if at, ok := rs.progressed.Load(j.Name); ok {
		since = at.(time.Time)
	}
	switch idle := rs.Config.Now().Sub(since); {
	case j.Declared().MasksDevices() && idle > maskedStall && HasWork(j) && j.Wakes == 0:
		return "has completed no masked sum for over a day: " +
			whyAwaitsDevices(s, j, rs.Survey(ctx, s, j, 0)).String()
	case r != nil && !hasMinimum(spec, r) && idle > time.Duration(spec.DurationMs)*time.Millisecond:
		return rs.whyAwaitsCheckIns(ctx, s, j, r).String()
	}
	return ""
}

// maskedStall is how long a masked device job may close no attempt before it is overdue.
const maskedStall = 24 * time.Hour

// NoteProgress records a change to a device job. Every coordinator calls it, because each raises
// alerts and tells devices whether to stay online. `was` is nil for a new job.
func (rs *Rounds) NoteProgress(was, j *state.Job) {
	if j.Ended() || !j.Declared().Devices {
		rs.progressed.Delete(j.Name)
		return
	}
	closed := false
	if open := was.Active(); open != nil {
		if r := j.Find(open.Number, open.Attempt); r != nil && r.Over() {
			rs.restExhausted(j, r, nil)
			closed = r.Phase == state.PhaseClosed
		}
	}
	if closed || was == nil || was.State != j.State || was.Wakes != j.Wakes ||
		was.Approved != j.Approved {
		rs.progressed.Store(j.Name, rs.Config.Now())
	}
}
