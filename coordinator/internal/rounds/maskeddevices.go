package rounds

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/reasons"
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
	m.restExhausted(declined)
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
func (m maskedAggregation) restExhausted(declined map[string]*reasons.Reason) {
	r := m.current()
	if !m.declared.UsesRowsOnce(r.Kind) {
		return
	}
	devices := slices.Collect(maps.Keys(r.Accepted))
	for name, why := range declined {
		if why.Is(reasons.NoUnusedRows) {
			devices = append(devices, name)
		}
	}
	now := m.Config.Now()
	m.exhausted.begin(m.job, devices, rest{r.Number, now.Add(exhaustedRest)}, now)
}

// whyAwaitsDevices explains what the next round of a masked device job is waiting for.
func whyAwaitsDevices(s *state.State, j *state.Job, all presence.Statuses) *reasons.Reason {
	spec, online := j.MustSpec(), 0
	key, kind, _ := j.Next(spec)
	for name, one := range all {
		if one.Present() && exclusionReason(spec, one) == nil && s.MayAdmit(j, spec, key.Round, name) {
			online++
		}
	}
	text := fmt.Sprintf("a masked sum needs %d devices online together (online now: %d)",
		spec.MinimumCohort, online)
	switch have := j.SubtotalOf(key.Round); {
	case !j.Declared().UsesRowsOnce(kind):
		text += ", and devices take turns"
	case kind == choirv1.RoundKind_ROUND_KIND_EVALUATE:
		text = fmt.Sprintf("the evaluation has %d of %d rows (minimum_validation_rows); %s, each with "+
			"validation rows that no masked evaluation has used",
			have.Rows, spec.MinimumValidationRows, text)
	default:
		text = fmt.Sprintf("the statistics cover %d of %d devices; %s, each with training rows that no "+
			"masked statistics have used", have.Updates, statisticsGoal(s, j, spec), text)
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
