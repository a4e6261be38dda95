package state

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// MayAdmit reports whether a round of a device job may take the named node: it is an enrolled
// device that matches the job's labels and has privacy budget left.
func (s *State) MayAdmit(j *Job, spec *choirv1.JobSpec, round uint64, name string) bool {
	n := s.Member(name)
	return device.IsName(name) && n.Key != nil && n.May(spec) && j.Refuses(s.Ledger, name, round) == ""
}

// checkDevices rejects a list of devices that is not sorted, or that the round may not take.
func (t *transition) checkDevices(j *Job, r *Round, names []string, ms int64) error {
	spec, today := j.MustSpec(), t.On(dp.DayOf(time.UnixMilli(ms)))
	for i, name := range names {
		if i > 0 && names[i-1] >= name {
			return fmt.Errorf("%w: the devices are not sorted by name", ErrFormat)
		}
		if r.Invites(name) || !today.MayAdmit(j, spec, r.Number, name) {
			return fmt.Errorf("round %d of job %s cannot take %s: %w", r.Number, j.Name, name, ErrStale)
		}
	}
	return checkTime(ms)
}

// inviteDevices sets the cohort and the goal of a device job's new round. Only a masked round
// starts with a cohort.
func (t *transition) inviteDevices(
	j *Job, spec *choirv1.JobSpec, r *Round, c *choirv1.OpenRound,
) error {
	if err := t.checkDevices(j, r, c.Devices, c.TimeMs); err != nil {
		return err
	}
	d := j.Declared()
	r.Cohort, r.Invited = c.Devices, uint32(len(c.Devices))
	r.Goal, r.Fleet = d.DeviceGoal(spec, r.Kind, r.Number), uint32(max(t.DeviceCount(), 1))
	switch {
	case d.ChecksIn() && r.Invited > 0, len(r.Cohort) > MaxMasked:
		return fmt.Errorf("%w: the round cannot open with %d devices", ErrFormat, r.Invited)
	case !d.ChecksIn() && r.Invited < spec.MinimumCohort:
		return fmt.Errorf("%w: %d devices are online together, but the minimum cohort is %d",
			ErrCohort, r.Invited, spec.MinimumCohort)
	case !d.ChecksIn():
		r.Goal = min(r.Goal, r.Invited)
	case r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE:
		// The round also needs enough validation rows, which may take any number of devices.
		r.Goal = jobspec.AllDevices
	}
	return nil
}

// admitDevices adds devices to the cohort of an open round.
func (t *transition) admitDevices(c *choirv1.AdmitDevices) error {
	j, r, err := t.editRound(c.Key, PhaseOpen)
	if err != nil {
		return err
	}
	t.recordDate(c.TimeMs)
	switch {
	case !j.Declared().ChecksIn() || len(c.Devices) == 0:
		return fmt.Errorf("%w: job %s does not admit devices, or none is named", ErrFormat, j.Name)
	case r.Term != c.Term || r.Full() || j.State != JobRunning || j.Stopping || j.Update.Binds() ||
		t.AwaitsApproval(j) || t.LacksMasks(j) != "":
		return fmt.Errorf("admit devices to round %d of job %s: %w", r.Number, j.Name, ErrStale)
	}
	if err := t.checkDevices(j, r, c.Devices, c.TimeMs); err != nil {
		return err
	}
	r.Cohort = slices.Concat(r.Cohort, c.Devices)
	slices.Sort(r.Cohort)
	r.Invited = uint32(len(r.Cohort))
	t.record(&audit.Admitted{Job: j.Name, Round: r.Number, Attempt: r.Attempt,
		RoundKind: uint8(r.Kind), Devices: c.Devices})
	return nil
}
