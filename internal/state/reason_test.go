package state_test

import (
	"strings"
	"testing"

	"choir.example/internal/reasons"
)

// The state stores the leader's message unchanged, and derives the reason from the code rather than
// from that message.
func TestAJobKeepsTheCauseOfItsFailure(t *testing.T) {
	const end = `end_job { job: "j" state: "failed" reason: "reworded" term: 1 time_ms: %d
		cause { code: %q } }`
	d := newRecurring(t, 5, "")
	d.refuses(d.try(end, d.now, strings.Repeat("x", 5000)), "code and arguments have")
	d.tell(end, d.now, string(reasons.TrainingDiverged))
	j := restore(t, snap(t, d.before)).Jobs["j"]
	if why := j.Why(); j.Reason != "its run failed: reworded" || !why.Is(reasons.RunFailed) ||
		!why.Has(reasons.TrainingDiverged) ||
		why.String() != "the run failed: the node's training diverged" {
		t.Errorf("the job has the reason %q, shown as %q", j.Reason, why)
	}
	d.wake()
	if j := d.job(); j.Cause != nil || j.Why() != nil {
		t.Errorf("the next run has the reason %q", j.Why())
	}
}

// Older coordinators reject a snapshot with unknown fields.
func TestNoCauseIsStoredBeforeProtocol5(t *testing.T) {
	d := newRecurring(t, 4, "")
	d.tell(`end_job { job: "j" state: "failed" reason: "its training diverged" term: 1
		time_ms: %d }`, d.now)
	if j := d.job(); j.Cause != nil || !j.Why().Has(reasons.TrainingDiverged) {
		t.Errorf("the job has the cause %#v, and the reason %#v", j.Cause, j.Why())
	}
}
