package coordinator

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestAdoptableProtocol(t *testing.T) {
	const floor, current = protocol.Floor, protocol.Current
	s := &state.State{Coordinators: []state.Coordinator{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
	for name, c := range map[string]struct {
		responding []uint32 // the versions of the first voters; the others do not respond
		want       uint32
	}{
		"all are current":        {[]uint32{current, current, current}, current},
		"one is at the floor":    {[]uint32{current, floor, current}, floor},
		"one does not respond":   {[]uint32{current, current}, floor},
		"a minority responds":    {[]uint32{current}, 0},
		"one is below the floor": {[]uint32{current, current, floor - 1}, 0},
		"one states no version":  {[]uint32{current, 0}, 0},
	} {
		answers := map[string]*choirv1.PresenceReply{}
		for i, version := range c.responding {
			answers[s.Coordinators[i].Name] = &choirv1.PresenceReply{Protocol: version}
		}
		if got, _ := adoptable(s, answers); got != c.want {
			t.Errorf("%s: version %d, want %d", name, got, c.want)
		}
	}
}

// A federation starts at the oldest protocol, so this is also the path of an upgrade.
func TestAMajorityAdoptsOnlyTheFloor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFederation(t, inMemory(t))
		members := f.founders(3)
		f.run(members[0])
		f.run(members[1])
		f.wait("c1", "the floor", (*state.State).ReachedFloor)
		f.enrol("a")
		time.Sleep(4 * maxNegotiationInterval)
		if got := f.member("c1").replica.State().Speaks(); got != protocol.Floor {
			t.Fatalf("two of three voters adopted protocol %d", got)
		}
		f.run(members[2])
		f.agreed()
	})
}

func TestANodeBelowTheFloorIsRefusedAndNamed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		old := f.enrol("old", "silent")[0]
		poll := func(version uint32) error {
			_, err := old.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Protocol: version})
			return err
		}
		named := func() []string {
			time.Sleep(5 * time.Minute) // a refused node backs off
			o, err := choirv1.NewMonitoringClient(f.connect("c1", f.operator)).GetOverview(f.ctx(),
				&choirv1.OverviewRequest{})
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range o.Concerns {
				if strings.Contains(c.Text, "too old") {
					return c.Nodes
				}
			}
			return nil
		}
		err := poll(protocol.Floor - 1)
		if status.Code(err) != codes.Unavailable ||
			!strings.Contains(err.Error(), "upgrade choir on the node") {
			t.Errorf("poll: %v", err)
		}
		if got := named(); !slices.Equal(got, []string{"old"}) {
			t.Errorf("the status names %v", got)
		}
		if err := poll(protocol.Floor); err != nil {
			t.Errorf("poll after the upgrade: %v", err)
		}
		if got := named(); got != nil {
			t.Errorf("after the upgrade, the status names %v", got)
		}
	})
}

func TestBelowTheFloorOnlyStatusAndBackupsAreServed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		node := f.enrol("a")[0]
		c := f.member("c1")
		synctest.Wait()
		old := *c.replica.State()
		old.Protocol = protocol.Floor - 1
		c.replica.SetState(&old)

		_, submitted := f.operators().SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: testJob(t, 1)})
		_, polled := node.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1})
		for _, err := range []error{submitted, polled} {
			if status.Code(err) != codes.Unavailable ||
				!strings.Contains(err.Error(), "upgrade choir on all running coordinators") {
				t.Errorf("got %v, want a refusal", err)
			}
		}
		err := c.proposer.Propose(f.ctx(), &choirv1.Command{Body: &choirv1.Command_RevokeNode{
			RevokeNode: &choirv1.RevokeNode{Name: "a"}}})
		if !errors.Is(err, state.ErrBelowFloor) || c.replica.State().Index != old.Index {
			t.Errorf("propose: %v", err)
		}

		if _, err := f.operators().GetStatus(f.ctx(), &choirv1.StatusRequest{}); err != nil {
			t.Errorf("cluster status: %v", err)
		}
		conn := f.connect("c1", f.operator)
		_, err = choirv1.NewMonitoringClient(conn).GetOverview(f.ctx(), &choirv1.OverviewRequest{})
		if err != nil {
			t.Errorf("overview: %v", err)
		}
		backup, err := choirv1.NewUpkeepClient(conn).Backup(f.ctx(), &choirv1.BackupRequest{})
		if err == nil {
			_, err = backup.Recv()
		}
		if err != nil {
			t.Errorf("backup: %v", err)
		}
	})
}
