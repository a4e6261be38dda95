package audit

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"

	"choir.example/internal/protocol"
)

// ProtocolAdopted records that the rules of a protocol version apply from this point in the log.
// From protocol version 3 on, it is written as soon as officer approval is required or an officer
// makes a decision. From version 6 on, it also precedes a job that trusts the coordinators.
type ProtocolAdopted struct{ Version uint32 }

func (r *ProtocolAdopted) visit(v visitor) { v.uint32(&r.Version) }

// errNewer advises the user to verify the log with a newer version of choir. Other errors wrap it
// if a record may have been written by a newer version.
var errNewer = errors.New("verify it with a newer version of choir")

func (h *history) adopt(r *ProtocolAdopted) error {
	switch {
	case r.Version > protocol.Current:
		return fmt.Errorf("the log uses protocol version %d; %w", r.Version, errNewer)
	case r.Version <= h.protocol || !protocol.ProtocolRecords.In(r.Version):
		return fmt.Errorf("protocol version %d was adopted, but is not newer than the current "+
			"protocol version",
			r.Version)
	}
	h.protocol = r.Version
	return nil
}

// checkReleaseAllowed rejects a release, rollback or promotion of a canary if the release's job is
// halted or lacks a required approval. Logs of older protocol versions are exempt from this rule.
func (h *history) checkReleaseAllowed(r *Released) error {
	if !protocol.ReleasePermits.In(h.protocol) {
		return nil
	}
	if err := h.checkJobAllowed(r.Job); err != nil {
		return fmt.Errorf("release %d of model %s, of job %s: %w", r.Version, r.Model, r.Job, err)
	}
	return nil
}

// checkJobAllowed rejects a job that is halted or lacks a required approval.
func (h *history) checkJobAllowed(job string) error {
	switch j := h.jobs[job]; {
	case j.halted:
		return errors.New("an officer has halted the job")
	case !NeedsApproval(h.approvalRequired, h.ledger, job):
	case !j.approved:
		return errors.New("no officer has approved the job's current terms")
	case j.limits.Ended(h.day):
		return fmt.Errorf("the job's approval expired after %s", j.limits.LastDay())
	}
	return nil
}

// maskedTotals summarises a log's masked rounds for the verification report.
type maskedTotals struct {
	closed, void, incidents    int
	groups, counted, survivors int
	minThreshold, maxThreshold uint32 // smallest and largest unmasking threshold of any group
}

func (t *maskedTotals) add(record Record) {
	switch r := record.(type) {
	case *GroupsFixed:
		for _, g := range r.Groups {
			t.minThreshold, t.maxThreshold = min(cmp.Or(t.minThreshold, g.Threshold),
				g.Threshold), max(t.maxThreshold, g.Threshold)
		}
		t.groups += len(r.Groups)
	case *GroupsConfirmed:
		for _, set := range r.Survivors {
			t.survivors += bits.OnesCount64(set)
		}
	case *GroupsCounted:
		t.closed, t.counted = t.closed+1, t.counted+len(r.Groups)
	case *RoundVoid:
		t.void++
	case *Incident:
		if MaskingReason(r.Reason) {
			t.incidents++
		}
	}
}

func (t maskedTotals) String() string {
	thresholds := fmt.Sprint(t.minThreshold)
	if t.maxThreshold > t.minThreshold {
		thresholds += fmt.Sprint(" to ", t.maxThreshold)
	}
	return fmt.Sprintf("every group that was unmasked met its threshold (%s), and no round was "+
		"charged twice; rounds: %d closed, %d void; groups: %d of %d counted; survivors: %d; "+
		"incidents: %d",
		thresholds, t.closed, t.void, t.counted, t.groups, t.survivors, t.incidents)
}
