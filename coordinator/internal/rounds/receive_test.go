package rounds

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	"choir.example/privacy/audit"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestRepeatedUpdateCountsOnce(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		u := l.update(r, 1, 1000)
		l.send(r, "a a", u) // repeated while waiting for its batch
		l.send(r, "a", u)   // repeated after the commit
		l.logged("AcceptBatch")
		l.send(r, "b c", u)
		l.closedWith(r, u, u, u)
	})
}

func TestSecondDifferentUpdateIsAnIncident(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		u := l.update(r, 1, 1000)
		l.send(r, "a", u)
		for delta := range int32(2) {
			_, err := l.upload(r, "a", l.payload(r, "a", l.update(r, 1, delta)))
			if status.Code(err) != codes.InvalidArgument {
				t.Errorf("another update: %v", err)
			}
		}
		l.logged("AcceptBatch RecordIncident")
		l.send(r, "b c", u)
		if got := l.closedWith(r, u, u, u).Incidents["a"]; got != audit.ReasonEquivocation {
			t.Errorf("the incident is %q", got)
		}
	})
}

// A collector cannot see what other coordinators have committed. If its batch contains a node that
// is already counted, the batch is rejected and the collector proposes the remaining updates again.
func TestBatchIsProposedAgainWithoutCountedNodes(t *testing.T) {
	for name, c := range map[string]struct {
		delta    int32
		incident string
	}{"the same update": {1000, ""}, "another update": {7, audit.ReasonEquivocation}} {
		t.Run(name, func(t *testing.T) {
			withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
				first, again := l.update(r, 1, 1000), l.update(r, 1, c.delta)
				l.send(r, "a", first)
				l.replace()
				l.send(r, "a b", again)
				got := strings.Replace(l.newCommands(), " RecordIncident", "", 1)
				if got != "AcceptBatch refused:AcceptBatch AcceptBatch" {
					t.Errorf("the log got %s", got)
				}
				l.send(r, "c", first)
				if got := l.closedWith(r, first, again, first).Incidents["a"]; got != c.incident {
					t.Errorf("the incident is %q, want %q", got, c.incident)
				}
			})
		})
	}
}

// Only a conflicting update that the node has signed proves equivocation.
func TestConflictNeedsTheNodesSignature(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a")
		other := l.payload(r, "a", l.update(r, 1, 7))
		conflict := func(signer string) error {
			defer synctest.Wait()
			stream, h := l.seal(r, signer, other)
			return l.RecordConflict(stream, l.Replica.State(), attempt.Of(h.Key), "a", h)
		}
		if conflict("b") == nil {
			t.Error("an update with another node's signature passes")
		}
		l.logged("AcceptBatch")
		l.must(conflict("a"))
		l.logged("RecordIncident")
	})
}

func TestRefusedUpdateStaysOutOfTheSum(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		good, short := l.update(r, 1, 1000), l.update(r, 1, 1000)
		short.Vectors[0] = short.Vectors[0][1:]
		_, err := l.upload(r, "a", l.payload(r, "a", short))
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("an update that is too short: %v", err)
		}
		l.send(r, "b c", good)
		l.pass(time.Minute)
		if got := l.closedWith(r, good, good).Incidents["a"]; got != audit.ReasonShape {
			t.Errorf("the incident is %q", got)
		}
	})
}

func TestUpdateAfterTheCutIsDropped(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		u := l.update(r, 1, 1000)
		l.send(r, "a b", u)
		l.pass(time.Minute)
		late, err := l.upload(r, "c", l.payload(r, "c", u))
		l.must(err)
		l.pass(time.Second)
		select {
		case <-late.Dropped:
		default:
			t.Error("the node does not hear that its update was dropped")
		}
		l.logged("AcceptBatch " + closing + " EndJob")
		if left, _ := os.ReadDir(filepath.Join(l.dir, "spool")); len(left) > 0 {
			t.Errorf("the spool still has %v", left)
		}
	})
}
