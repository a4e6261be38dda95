package coordinator

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protowire"
)

// A leader or follower stops promptly even while it is sending messages to a coordinator whose
// machine is gone.
func TestStopWhileAMachineIsGone(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { stopWhileAMachineIsGone(t, role) })
		})
	}
}

func stopWhileAMachineIsGone(t *testing.T, role string) {
	f := startFederation(t, 3)
	first := f.leader()
	name := f.other(first)
	m, hole := f.kill(name), &fixture.Blackhole{Dial: f.place.Dial}
	hole.Heal()
	m.deps.Dial = hole.Open
	f.restart(m)
	m = f.member(name)
	f.wait(name, "back",
		func(s *state.State) bool { return s.Index >= f.member(first).replica.State().Index })
	fixture.Eventually(t, "gossip knows all", func() bool { return len(m.members.ByLoad()) == 3 })
	if role == "leader" {
		r := f.member(first).replica.Raft
		fixture.Eventually(t, "it leads", func() bool {
			_ = r.LeadershipTransferToServer(raft.ServerID(name),
				raft.ServerAddress(m.cfg.Address)).Error()
			return m.replica.Raft.State() == raft.Leader
		})
	}
	hole.Drop() // from now on all its packets are dropped
	pause.For(t.Context(), time.Second)
	f.mu.Lock()
	delete(f.running, name)
	f.mu.Unlock()
	begun := time.Now()
	m.cancel()
	if err := <-m.done; err != nil {
		t.Error(err)
	}
	if took := time.Since(begun); took > 3*time.Second {
		t.Errorf("stopped after %v", took)
	}
}

// A coordinator that encounters an entry from a newer version exits with an error that explains
// this.
func TestNewerCommandEndsTheCoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		m := f.member("c1")
		c := &choirv1.Command{Body: &choirv1.Command_AnnounceEpoch{AnnounceEpoch: &choirv1.AnnounceEpoch{
			Key: &choirv1.EpochKey{Coordinator: "c1", Epoch: 1, Recipient: "age1"},
		}}}
		c.ProtoReflect().SetUnknown(protowire.AppendVarint(
			protowire.AppendTag(nil, 1<<15, protowire.VarintType), 1))
		newer, err := state.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		f.mu.Lock()
		delete(f.running, "c1")
		f.mu.Unlock()
		if err := m.replica.Raft.Apply(newer, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		if err := <-m.done; !errors.Is(err, state.ErrNewer) ||
			!strings.Contains(err.Error(), "run coordinator c1: ") {
			t.Errorf("it ended with %v", err)
		}
	})
}
