package audit

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/protocol/device"
)

// kindAdmitted is the kind of Admitted records.
const kindAdmitted Kind = 80

// Admitted adds devices to the cohort of an open round. An unmasked round of a device job opens
// without a cohort, and admits devices as they check in. A private job charges them on admission.
type Admitted struct {
	Job       string
	Round     uint64
	Attempt   uint32
	RoundKind uint8
	Devices   []string // sorted
}

// Kind returns kindAdmitted.
func (*Admitted) Kind() Kind { return kindAdmitted }

func (r *Admitted) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.uint8(&r.RoundKind)
	list(v, &r.Devices, v.str)
}

// checksIn reports whether the job's rounds admit devices after they open. r may be nil.
func (r *JobTerms) checksIn() bool { return r.forDevices() && r.Masks == Masks{} }

// forDevices reports whether the job's nodes are devices. r may be nil.
func (r *JobTerms) forDevices() bool { return r != nil && r.Scope.Devices }

// admit checks an admission by the same rules as an invitation at the opening of the round.
func (h *history) admit(r *Admitted) error {
	j, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen)
	if err != nil {
		return err
	}
	invitation := *a.RoundOpened
	invitation.Cohort = r.Devices
	switch {
	case !j.terms.checksIn() || r.RoundKind != a.RoundKind || len(r.Devices) == 0:
		err = fmt.Errorf("the round does not admit devices, or the admission does not match it")
	case j.paused || j.stopping || len(a.accepted) >= a.goal:
		err = fmt.Errorf("the job is paused or stopping, or the round has reached its goal")
	case slices.ContainsFunc(r.Devices, a.invites):
		err = fmt.Errorf("a device was already admitted")
	default:
		err = cmp.Or(h.checkCohort(j, &invitation), h.checkRoundAllowed(j, &invitation))
	}
	if err != nil {
		return fmt.Errorf("admission to round %d of job %s: %w", r.Round, r.Job, err)
	}
	for _, name := range r.Devices {
		set(&a.admitted, name, true)
	}
	return nil
}

// checkPopulation rejects a device in a job for shops, and a shop in a job for devices.
func (j *jobHistory) checkPopulation(cohort []string) error {
	for _, name := range cohort {
		if device.IsName(name) != j.terms.forDevices() {
			return fmt.Errorf("node %s does not belong to the job's population", name)
		}
	}
	return nil
}
