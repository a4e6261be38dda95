package cluster

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// onSmallDisk gives a replica a directory on a small disk.
func (x *seat) onSmallDisk(t *testing.T, kib int) *seat {
	t.Helper()
	x.disk = fixture.SmallDisk(t, kib)
	x.dir = filepath.Join(x.disk, x.name)
	if err := os.Mkdir(x.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	return x
}

// tokens proposes tokens with long labels, to grow the state to many kilobytes.
func tokens(t *testing.T, x *seat, lo, hi int) (index uint64) {
	t.Helper()
	for i := lo; i < hi; i++ {
		index = propose(t, x,
			encode(t, &choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
				Id: fmt.Sprintf("t%d", i), SecretHash: bytes.Repeat([]byte{1}, 32), ExpiresMs: 1 << 50,
				Role:   "node",
				Labels: map[string]string{"x": strings.Repeat("y", 255), "z": strings.Repeat("y", 255)},
			}}}))
	}
	return index
}

// snapshots lists the complete and the incomplete snapshots in a replica's directory.
func (x *seat) snapshots(t *testing.T) (whole, begun []string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(x.dir, "snapshots"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") {
			begun = append(begun, e.Name())
		} else {
			whole = append(whole, e.Name())
		}
	}
	return whole, begun
}

// A snapshot that does not fit on the disk is logged as a failure and leaves no files behind. The
// previous snapshot and the Raft log are kept, and the replica continues. The next snapshot
// succeeds once there is space.
func TestSnapshotOnAFullDisk(t *testing.T) {
	tier.Disks.Require(t)
	for _, room := range []struct {
		name string
		kib  int64
	}{{"for nothing", 0}, {"for a part of it", 64}} {
		t.Run(room.name, func(t *testing.T) {
			s := newSite(t, "ada")
			x := s.seat(t, "ada").onSmallDisk(t, 4096)
			log := &fixture.LogBuffer{}
			x.log = slog.New(slog.NewTextHandler(log, nil))
			s.open(t, x, fixture.SteadyHeartbeat)
			leader(t, []*seat{x})
			propose(t, x, s.genesis(t))
			tokens(t, x, 0, 200)
			if err := x.Raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			before, _ := x.snapshots(t)
			index := tokens(t, x, 200, 300)
			free := fixture.FillDisk(t, x.disk)
			if err := os.Truncate(filepath.Join(x.disk, "filler"),
				fixture.FileSize(t, filepath.Join(x.disk, "filler"))-room.kib<<10); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				if err := x.Raft.Snapshot().Error(); err == nil {
					t.Fatal("a snapshot on a full disk")
				}
				if whole, begun := x.snapshots(t); len(whole) != len(before) || whole[0] != before[0] ||
					len(begun) > 0 {
					t.Fatalf("snapshots %v, begun %v, before there were %v", whole, begun, before)
				}
			}
			if !log.Has("cannot write a snapshot") {
				t.Error("the log does not say so")
			}
			x.stop(false) // the replica must reopen while the disk is still full
			s.open(t, x, fixture.SteadyHeartbeat)
			if at := x.State().Index; at == 0 {
				t.Error("the snapshot before is not used")
			}
			free() // with free space it can vote for itself again
			leader(t, []*seat{x})
			agreeAt(t, index, x)
			if err := x.Raft.Snapshot().Error(); err != nil {
				t.Fatalf("with room again: %v", err)
			}
			if whole, begun := x.snapshots(t); len(whole) != 2 || len(begun) > 0 {
				t.Errorf("snapshots %v, begun %v", whole, begun)
			}
			agreeAt(t, tokens(t, x, 300, 301), x)
		})
	}
}

// A replica that has no disk space for the leader's snapshot reports the problem. The leader
// retries, and the replica installs the snapshot once there is space.
func TestSnapshotFromAfarOnAFullDisk(t *testing.T) {
	tier.Disks.Require(t)
	// Two replicas commit hundreds of entries in real time, and one stall of either for half a
	// heartbeat would end the leader's term.
	const heartbeat = 10 * fixture.SteadyHeartbeat
	s := newSite(t, "ada", "bob", "cyd")
	log := &fixture.LogBuffer{}
	var all []*seat
	for _, v := range s.voters {
		x := s.seat(t, v.Name).onSmallDisk(t, 8192)
		x.log = slog.New(slog.NewTextHandler(log, nil))
		s.open(t, x, heartbeat)
		all = append(all, x)
	}
	first, others := leader(t, all)
	away := others[0]
	agreeAt(t, propose(t, first, s.genesis(t)), all...)
	away.stop(false)
	first, _ = leader(t, []*seat{first, others[1]})
	tokens(t, first, 0, 300)
	forget(t, first)
	index := tokens(t, first, 300, 302)
	free := fixture.FillDisk(t, away.disk)
	if err := os.Truncate(filepath.Join(away.disk, "filler"),
		fixture.FileSize(t, filepath.Join(away.disk, "filler"))-128<<10); err != nil {
		t.Fatal(err)
	}
	s.open(t, away, heartbeat)
	fixture.Eventually(t, "it says why it takes no snapshot",
		func() bool { return log.Has("cannot write a snapshot") })
	if whole, _ := away.snapshots(t); len(whole) > 0 || away.State().Index >= index {
		t.Errorf("at entry %d with snapshots %v", away.State().Index, whole)
	}
	free()
	agreeAt(t, index, first, others[1], away)
	away.stop(false)
	if whole, begun := away.snapshots(t); len(whole) == 0 || len(begun) > 0 {
		t.Errorf("snapshots %v, begun %v", whole, begun)
	}
	s.open(t, away, heartbeat)
	agreeAt(t, index, first, away)
}

// A clean stop succeeds on a full disk, and the next start replays the log instead.
func TestCleanStopOnAFullDisk(t *testing.T) {
	tier.Disks.Require(t)
	s := newSite(t, "ada")
	x := s.seat(t, "ada").onSmallDisk(t, 4096)
	log := &fixture.LogBuffer{}
	x.log = slog.New(slog.NewTextHandler(log, nil))
	s.open(t, x, fixture.SteadyHeartbeat)
	leader(t, []*seat{x})
	propose(t, x, s.genesis(t))
	index := tokens(t, x, 0, 20)
	before := &seat{Replica: x.Replica, name: "the stopped replica"}
	free := fixture.FillDisk(t, x.disk)
	x.stop(true)
	if whole, begun := x.snapshots(t); len(whole)+len(begun) > 0 {
		t.Errorf("snapshots %v, begun %v", whole, begun)
	}
	if !log.Has("cannot take a snapshot before stopping") {
		t.Error("the failure was not logged")
	}
	free()
	s.open(t, x, fixture.SteadyHeartbeat)
	agreeAt(t, index, before, x)
}
