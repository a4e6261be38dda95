package rounds

import (
	"testing"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A node's participation count never exceeds the number of rounds that were open to it, even after
// a second enrolment, a revocation or the deletion of a job.
func TestParticipationStaysWithinItsRounds(t *testing.T) {
	s, p := state.New(), &Participation{}
	s.Nodes = map[string]state.Node{"again": {}, "revoked": {Revoked: true}}
	s.Jobs["kept"] = &state.Job{}
	if _, _, err := p.Counts(s); err != nil {
		t.Fatal(err)
	}
	for _, job := range []string{"kept", "deleted", "kept"} {
		for _, r := range []audit.Record{&audit.Enrolled{Node: "again"},
			&audit.RoundOpened{Job: job, RoundKind: uint8(choirv1.RoundKind_ROUND_KIND_TRAIN)},
			&audit.BatchAccepted{Job: job, Accepted: []audit.Accepted{{Node: "again"}, {Node: "revoked"}}},
			&audit.RoundClosed{Job: job}} {
			p.countRecord(s, r)
			p.read++
		}
	}
	took, all, err := p.Counts(s)
	for name := range s.Nodes {
		if err != nil || took[name] != 2 || all[name] != 2 {
			t.Errorf("%s: %d of %d, %v; want 2 of 2", name, took[name], all[name], err)
		}
	}
}

func TestParticipationLeavesOutGroupsThatDidNotCount(t *testing.T) {
	s, p := state.New(), &Participation{}
	s.Nodes, s.Jobs["j"] = map[string]state.Node{"in": {}, "out": {}}, &state.Job{}
	for _, r := range []audit.Record{&audit.Enrolled{Node: "in"}, &audit.Enrolled{Node: "out"},
		&audit.RoundOpened{Job: "j", RoundKind: uint8(choirv1.RoundKind_ROUND_KIND_TRAIN)},
		&audit.BatchAccepted{Job: "j", Accepted: []audit.Accepted{{Node: "in"}, {Node: "out"}}},
		&audit.GroupsCounted{Job: "j", LeftOut: []string{"out"}}, &audit.RoundClosed{Job: "j"}} {
		s.Log = s.Log.Append(audit.Encode(r))
	}
	if took, all, err := p.Counts(s); err != nil || took["in"] != 1 || took["out"] != 0 ||
		all["out"] != 1 {
		t.Errorf("%v of %v, %v", took, all, err)
	}
}
