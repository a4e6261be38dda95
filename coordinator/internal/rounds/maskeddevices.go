package rounds

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// exhaustedRest is how long a round does not invite a device that has no unused rows for it.
	exhaustedRest = time.Hour
	// Each abandoned attempt in a row delays the next by retryStep more, up to maxDeviceDelay. A job
	// can wait months for new rows, and every attempt takes space in the state and the audit log.
	retryStep      = 5 * time.Second
	maxDeviceDelay = time.Hour
)

// deviceRetryDelay returns how long a masked device job waits before its next attempt.
func deviceRetryDelay(j *state.Job) (delay time.Duration) {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Phase != state.PhaseAbandoned || delay >= maxDeviceDelay {
			break
		}
		delay += retryStep
	}
	return delay
}

// tooFewDevices returns the error that abandons an attempt with too few devices. Devices come and
// go, so the attempt counts towards max_attempts only if the task failed on most of them.
func (m maskedAggregation) tooFewDevices(ctx context.Context, have string) error {
	declined, failed := m.presence.Declined(ctx, m.Replica.State(), attempt.Of(m.key())), 0
	m.restExhausted(m.Replica.State().Jobs[m.job], m.current(), declined)
	for name, why := range declined {
		if why.Is(reasons.TaskFailed) && m.initial.Invites(name) {
			failed++
		}
	}
	err := m.tooFewError(ctx, have)
	if failed > min(len(m.initial.Cohort), presence.MaxDeclines)/2 {
		return err
	}
	return &uncountedError{abandonError: err, waits: true}
}

// restExhausted keeps the devices that have no unused rows out of the round's next attempts.
func (rs *Rounds) restExhausted(j *state.Job, r *state.Round, declined map[string]*reasons.Reason) {
	if j == nil || r == nil || !j.Declared().UsesRowsOnce(r.Kind) {
		return
	}
	devices := slices.Collect(maps.Keys(r.Accepted))
	for name, why := range declined {
		if why.Is(reasons.NoUnusedRows) {
			devices = append(devices, name)
		}
	}
	now := rs.Config.Now()
	rs.exhausted.begin(j.Name, devices, rest{r.Number, now.Add(exhaustedRest)}, now)
}

// pendingRound returns the open round of a running job, or else its next one.
func pendingRound(j *state.Job) (*choirv1.RoundKey, choirv1.RoundKind, bool) {
	if r := j.Active(); r != nil {
		return r.Key(j.Name), r.Kind, j.State == state.JobRunning
	}
	return j.Next(j.MustSpec())
}

// MayInviteSoon reports whether it is worth a device's battery to stay online for a masked job.
func (rs *Rounds) MayInviteSoon(s *state.State, j *state.Job, device string) bool {
	spec, now := j.MustSpec(), rs.Config.Now()
	key, _, more := pendingRound(j)
	return more && s.WhyUnapproved(j, now) == "" && s.LacksMasks(j) == "" && !isBackingOff(j, now) &&
		s.MayAdmit(j, spec, key.Round, device) && !rs.exhausted.isResting(key, device, now)
}

// isBackingOff reports whether a masked device job's next attempt is more than a visit away.
func isBackingOff(j *state.Job, now time.Time) bool {
	last := j.Current()
	return last != nil && last.Masks != nil &&
		time.UnixMilli(last.Masks.Time).Add(deviceRetryDelay(j)).Sub(now) > holdTime
}

// whyAwaitsDevices explains what the next round of a masked device job is waiting for.
func whyAwaitsDevices(s *state.State, j *state.Job, all presence.Statuses) *reasons.Reason {
	spec, online := j.MustSpec(), 0
	key, kind, ok := pendingRound(j)
	if !ok {
		return reasons.Plain("its release is pending")
	}
	for name, one := range all {
		if one.Present() && exclusionReason(spec, one) == nil && s.MayAdmit(j, spec, key.Round, name) {
			online++
		}
	}
	text := fmt.Sprintf("a masked sum needs %d devices online together (online now: %d)",
		spec.MinimumCohort, online)
	switch have := j.SubtotalOf(key.Round); {
	case !j.Declared().UsesRowsOnce(kind):
		text += fmt.Sprintf(", waits up to %v (wait) for %d (goal), and devices take turns",
			time.Duration(spec.WaitMs)*time.Millisecond, spec.Goal)
	case kind == choirv1.RoundKind_ROUND_KIND_EVALUATE:
		text = fmt.Sprintf("the evaluation has %d of %d rows (minimum_validation_rows); %s, each with "+
			"validation rows that no masked evaluation has used",
			have.Rows, spec.MinimumValidationRows, text)
	default:
		text = fmt.Sprintf("the statistics cover %d of %d devices; %s, each with training rows that no "+
			"masked statistics have used", have.Updates, statisticsGoal(s, j, spec), text)
	}
	if j.Declared().UsesRowsOnce(kind) {
		text += "; each device is asked at most once an hour"
	}
	if last := j.Current(); last != nil && last.Phase == state.PhaseAbandoned {
		text += fmt.Sprintf("; attempts are at least %v apart, and the last was abandoned: %s",
			deviceRetryDelay(j), last.Reason)
	}
	return reasons.New(reasons.AwaitsNodes, text)
}

const maskedDevicesWarning = "devices cannot pin their peers, so masks do not protect against a " +
	"coordinator that invents devices. Coordinators can also subtract what devices report in " +
	"unmasked jobs from masked sums over the same rows"

// FixForUsedRows says how a masked device job can do without unused rows.
const FixForUsedRows = "a job needs no unused validation rows if it has public validation rows, " +
	"and no unused training rows if it sets start to a release"

func maskedDeviceWarnings(s *state.State, j *state.Job) []string {
	spec := j.MustSpec()
	needsRows := len(spec.StartStatistics) == 0 ||
		j.Declared().NodesEvaluate && jobspec.Publishes(spec)
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		o := s.Jobs[name]
		if needsRows && o != j && o.Table == j.Table && o.Declared().MasksDevices() && len(o.Rounds) > 0 {
			return []string{maskedDevicesWarning, fmt.Sprintf("job %s has used rows of the same table. "+
				"Masked statistics and evaluations use each row once, so this job may have to wait for new "+
				"rows; %s", name, FixForUsedRows)}
		}
	}
	return []string{maskedDevicesWarning}
}
