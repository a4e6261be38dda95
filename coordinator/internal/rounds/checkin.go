package rounds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// maxAdmission is the number of devices that may work on a round at once. Their names must fit
	// in one command.
	maxAdmission = 1000
	// holdTime is how long a working device keeps its place in a round. Another device is then
	// admitted too, and the first updates to arrive count.
	holdTime = time.Minute
	// newcomerWait is how long a round without a goal stays open once it has had every device.
	newcomerWait = 20 * time.Second
)

// checkIn sums the unmasked updates of devices, which it admits as they check in (Bonawitz et al.
// 2019, section 2.2). Unlike there, the devices need not be online together.
type checkIn struct {
	plainAggregation
	// working holds the admission time of each device whose update is expected soon.
	working map[string]time.Time
}

// collect admits devices until the round is complete. A lack of devices never fails the job.
func (c checkIn) collect(ctx context.Context) error {
	tick := time.NewTicker(surveyInterval)
	defer tick.Stop()
	defer func(since time.Time) {
		c.waits.add(attempt.Of(c.key()), choirv1.Step_STEP_UNSPECIFIED, time.Since(since), nil)
	}(time.Now())
	began, count := c.Config.Now(), c.initial.Count
	shortage := budgetShortage{turnedAway: map[string]bool{}}
	for lastUpdate, due := began, true; ; {
		changed := c.Replica.Changed()
		s, now := c.Today(c.Replica.State()), c.Config.Now()
		j, r := s.Jobs[c.job], c.current()
		if j == nil || r.Phase != state.PhaseOpen || r.Full() {
			return nil
		}
		if r.Count > count {
			lastUpdate, count = now, r.Count
		}
		switch why := whyAdmissionEnds(s, j, r, now); {
		case why != "":
			return &uncountedError{abandonError: &abandonError{reasons.Plain(why)}, waits: true}
		case j.State != state.JobRunning: // a pause keeps the updates, and restarts the timers
			began, lastUpdate = now, now
		case c.isComplete(s, r, now.Sub(began), now.Sub(lastUpdate)):
			return nil
		case due:
			all := c.presence.Survey(ctx, s, j.Name, 0)
			if err := c.admit(ctx, s, r, all); err != nil && !errors.Is(err, state.ErrStale) {
				c.Config.Log.Debug("cannot admit devices", "job", c.job, "error", err)
			}
			overdue := now.Sub(began) >= time.Duration(c.spec.DurationMs)*time.Millisecond
			if overdue && len(c.working) == 0 && shortage.endsJob(s, j, all, now) {
				return c.abandonExhausted(ctx, r)
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
			due = false
		case <-tick.C:
			due = true
		}
	}
}

// combine needs a leader that was a coordinator when the round opened, which may be days ago.
func (c checkIn) combine(ctx context.Context) (*roundUpdates, error) {
	if err := c.transferLeadership(ctx, c.current()); err != nil {
		return nil, err
	}
	return c.plainAggregation.combine(ctx)
}

// whyAdmissionEnds returns the reason why a job's open round must be given up, or "". Rounds of
// shops finish first, but a round of devices may take days.
func whyAdmissionEnds(s *state.State, j *state.Job, r *state.Round, now time.Time) string {
	switch why := s.WhyUnapproved(j, now); {
	case j.Stopping:
		return "the job was stopped"
	case why != "":
		return fmt.Sprintf("the job %s", why)
	case len(s.RoundKeys(r)) == 0:
		return "every coordinator that could decrypt the round's updates was removed"
	case j.Update.Binds():
		return "an update narrows the job's terms"
	}
	return s.LacksMasks(j)
}

// isComplete reports whether the round has collected enough. It has been open for `open`, and has
// had no update for `idle`.
func (c checkIn) isComplete(s *state.State, r *state.Round, open, idle time.Duration) bool {
	goal := c.declared.DeviceGoal(c.spec, r.Kind, r.Number)
	switch {
	case !hasMinimum(c.spec, r):
		return false
	case r.Count >= goal || open >= time.Duration(c.spec.DurationMs)*time.Millisecond:
		return true
	// The job's own goal is binding, except for an evaluation, to which many devices add nothing.
	case goal < jobspec.AllDevices && r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE &&
		c.spec.Goal > 0:
		return false
	}
	return idle >= idleLimit(s, c.spec, r) && len(c.working) == 0
}

// idleLimit returns how long a round without a binding goal waits for another update.
func idleLimit(s *state.State, spec *choirv1.JobSpec, r *state.Round) time.Duration {
	wait := time.Duration(spec.WaitMs) * time.Millisecond
	if len(r.Cohort) >= s.DeviceCount() {
		return min(wait, newcomerWait)
	}
	return wait
}

// hasMinimum reports whether an unmasked round may end.
func hasMinimum(spec *choirv1.JobSpec, r *state.Round) bool {
	return r.Count >= spec.MinimumCohort && missingRows(spec, r) == 0
}

// missingRows returns how many more validation rows an unmasked round needs. The weight of an
// evaluation is its number of rows, because a device without any declines.
func missingRows(spec *choirv1.JobSpec, r *state.Round) int64 {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return 0
	}
	return max(int64(spec.MinimumValidationRows)-r.Weight, 0)
}

// admit gives the round's free places to devices that are online.
func (c checkIn) admit(
	ctx context.Context, s *state.State, r *state.Round, all presence.Statuses,
) error {
	now := c.Config.Now()
	maps.DeleteFunc(c.working, func(name string, admitted time.Time) bool {
		one, held := all[name], now.Sub(admitted)
		return accepted(r, name) || !all.Present(name) || held > holdTime ||
			held > presence.MoveTime && one.Working == ""
	})
	goal := int(c.declared.DeviceGoal(c.spec, r.Kind, r.Number))
	places := goal + goal*int(c.spec.OverSelectionPercent)/100
	if missingRows(c.spec, r) == 0 {
		places -= int(r.Count)
	}
	places = min(places, maxAdmission) - len(c.working)
	free := slices.DeleteFunc(c.freeDevices(s, c.spec, c.key(), r.Kind, all), r.Invites)
	if places <= 0 || len(free) == 0 {
		return nil
	}
	cmd := &choirv1.AdmitDevices{Key: c.key(), Term: r.Term, TimeMs: now.UnixMilli(),
		Devices: fedavg.Cohort(r.Seed, free, places)}
	err := c.ProposeAsLeader(ctx,
		&choirv1.Command{Body: &choirv1.Command_AdmitDevices{AdmitDevices: cmd}})
	if err != nil {
		return err
	}
	c.Replica.AnnounceCommit()
	c.turns.note(s, c.job, r, cmd.Devices, now)
	for _, name := range cmd.Devices {
		c.working[name] = now
	}
	return nil
}
