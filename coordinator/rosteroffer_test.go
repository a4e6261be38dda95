package coordinator

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A node of protocol 2 polls again immediately after it rejects a roster or release.
func TestRefusedRosterIsOfferedRarely(t *testing.T) {
	now := time.Unix(1e9, 0)
	c := nodesService{Coordinator: &Coordinator{replica: cluster.NewReplica(),
		deps: Deps{Now: func() time.Time { return now }}}}
	c.roster.Store(&signedRoster{audit.Roster{Version: 9}, []byte("roster")})
	endsAtOnce := func(held uint64) bool {
		reply := &choirv1.PollReply{Releases: []*choirv1.ReleaseRef{{Model: "m", Version: 1}}}
		return c.offerRoster("a", &choirv1.PollRequest{Roster: held, Protocol: protocol.V2}, reply) ||
			len(reply.Releases) > 0
	}
	offers := 0
	for range 24 * 60 {
		now = now.Add(time.Minute)
		if endsAtOnce(5) {
			offers++
		}
	}
	if offers < 24 || offers > 60 {
		t.Errorf("%d offers in a day", offers)
	}
	if !endsAtOnce(0) {
		t.Error("a node whose roster was deleted must wait")
	}
}
