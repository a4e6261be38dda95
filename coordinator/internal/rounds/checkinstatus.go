package rounds

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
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
			idleLimit(s, spec, r))
	}
	lack := fmt.Sprintf("round %d has %s; enrolled devices: %d", r.Number, has, s.DeviceCount())
	if j.Declared().Central() {
		lack += fmt.Sprintf(", with privacy budget left: %d", devicesWithBudget(s, j, r))
	}
	if why := commonestDecline(r, rs.presence.Declined(ctx, s, attempt.Of(r.Key(j.Name)))); why != "" {
		lack += "; some declined: " + why
	}
	return reasons.New(reasons.AwaitsNodes, lack)
}

// commonestDecline returns the most frequent reason why devices declined a round, or "". It ignores
// devices that ran out of time, because they continue on their next visit.
func commonestDecline(r *state.Round, declined map[string]*reasons.Reason) (commonest string) {
	counts := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(declined)) {
		if why := declined[name]; why != nil && !why.Is(reasons.Stopped) && !accepted(r, name) {
			counts[why.String()]++
			if counts[why.String()] > counts[commonest] {
				commonest = why.String()
			}
		}
	}
	return commonest
}

// FleetWarnings says why a new job is unlikely to finish with the nodes and devices that are
// enrolled. j may be nil.
func FleetWarnings(s *state.State, j *state.Job) (warnings []string) {
	if j == nil || j.IsQuery() {
		return nil
	}
	spec, d, devices := j.MustSpec(), j.Declared(), s.DeviceCount()
	if !d.Devices && devices > 0 && len(s.Nodes) == 0 {
		return []string{"only devices are enrolled, and they take only jobs with population: devices"}
	}
	if d.ChecksIn() && int(spec.Goal) > devices {
		warnings = append(warnings, fmt.Sprintf("goal is %d, but the number of enrolled devices is %d, "+
			"so each round lasts its whole duration; lower goal, or enrol more devices",
			spec.Goal, devices))
	}
	// A device evaluates one basket, or a tenth of its rows.
	const typicalRows = 3
	rows := typicalRows * devices
	if d.Family.UsesLog {
		rows = devices
	}
	if d.NodesEvaluate && jobspec.Publishes(spec) && rows < int(spec.MinimumValidationRows) {
		warnings = append(warnings, fmt.Sprintf("the release will wait for %d validation rows, but %s "+
			"may hold only about %d; lower minimum_validation_rows, or enrol more devices",
			spec.MinimumValidationRows, format.Count(devices, "device"), rows))
	}
	return warnings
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
			whyAwaitsDevices(s, j, rs.presence.Survey(ctx, s, j.Name, 0)).String()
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
