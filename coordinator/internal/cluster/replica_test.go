package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// seat is one replica with its own Wire. It can be stopped, killed and reopened.
type seat struct {
	*Replica
	name string
	wire *Wire
	gate *disk.Gate
	dir  string
	disk string // the small disk that holds dir, if any
	box  *seal.Box
	log  *slog.Logger
	stop func(handOn bool)
}

func (s *site) seat(t *testing.T, name string) *seat {
	t.Helper()
	return &seat{name: name, dir: t.TempDir(), box: fixture.NewBox(t), log: fixture.DiscardLogger()}
}

// open starts a replica on a seat's directory.
func (s *site) open(t *testing.T, x *seat, heartbeat time.Duration) {
	t.Helper()
	x.wire, x.gate, x.Replica = s.wire(t, x.name), &disk.Gate{}, NewReplica()
	if err := x.Load(x.dir, x.box, x.log); err != nil {
		t.Fatal(err)
	}
	err := x.Replica.Open(ReplicaConfig{
		Name: x.name, Dir: x.dir, Voters: s.voters, Heartbeat: heartbeat, Box: x.box,
		Stream: x.wire.RaftStream(), Log: x.log, Gate: x.gate, Version: "v1.2.3",
	})
	if err != nil {
		t.Fatal(err)
	}
	x.wire.Start()
	r, w := x.Replica, x.wire
	var once sync.Once
	x.stop = func(handOn bool) {
		once.Do(func() {
			if err := r.Close(handOn); err != nil {
				t.Errorf("close replica of %s: %v", x.name, err)
			}
			w.Close()
		})
	}
	t.Cleanup(func() { x.stop(false) })
}

// kill stops the replica abruptly, as Coordinator.Kill does.
func (x *seat) kill() {
	x.gate.Kill()
	x.wire.Kill()
}

func (s *site) seats(t *testing.T, heartbeat time.Duration) []*seat {
	t.Helper()
	var all []*seat
	for _, v := range s.voters {
		x := s.seat(t, v.Name)
		s.open(t, x, heartbeat)
		all = append(all, x)
	}
	return all
}

// leader waits until one of the replicas is the leader, and returns it and the others.
func leader(t *testing.T, all []*seat) (first *seat, others []*seat) {
	t.Helper()
	fixture.Eventually(t, "a leader", func() bool {
		for _, x := range all {
			if x.Raft.State() == raft.Leader {
				first = x
				return true
			}
		}
		return false
	})
	for _, x := range all {
		if x != first {
			others = append(others, x)
		}
	}
	return first, others
}

func encode(t *testing.T, c *choirv1.Command) []byte {
	t.Helper()
	b, err := state.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (s *site) genesis(t *testing.T) []byte {
	t.Helper()
	g := &choirv1.Genesis{Cluster: "shop", Root: s.root.Certificate().Raw, TimeMs: 1}
	for _, v := range s.voters {
		g.Coordinators = append(g.Coordinators,
			&choirv1.CoordinatorEntry{Name: v.Name, Address: v.Address, Chain: v.Chain})
	}
	return encode(t, &choirv1.Command{Body: &choirv1.Command_Genesis{Genesis: g}})
}

// epochs proposes that ada's epoch key advances from lo to hi, one entry each.
func epochs(t *testing.T, x *seat, lo, hi uint64) (index uint64) {
	t.Helper()
	for e := lo; e <= hi; e++ {
		var err error
		if index, err = x.Propose(t.Context(), epoch(t, e)); err != nil {
			t.Fatalf("epoch %d: %v", e, err)
		}
	}
	return index
}

func epoch(t *testing.T, e uint64) []byte {
	t.Helper()
	return encode(t, &choirv1.Command{Body: &choirv1.Command_AnnounceEpoch{AnnounceEpoch: &choirv1.AnnounceEpoch{
		Key: &choirv1.EpochKey{Coordinator: "ada", Epoch: e, Recipient: fmt.Sprint("age1", e)},
	}}})
}

func propose(t *testing.T, x *seat, cmd []byte) uint64 {
	t.Helper()
	index, err := x.Propose(t.Context(), cmd)
	if err != nil {
		t.Fatal(err)
	}
	return index
}

// agreeAt waits until all replicas have applied the entry at index, and compares their states byte
// by byte.
func agreeAt(t *testing.T, index uint64, all ...*seat) {
	t.Helper()
	var want []byte
	for _, x := range all {
		s, err := x.Wait(fixture.Context(t, tier.Timeout),
			func(s *state.State) bool { return s.Index >= index })
		if err != nil {
			t.Fatalf("%s has applied %d of %d entries: %v", x.name, x.State().Index, index, err)
		}
		got, err := s.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if want == nil {
			want = got
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s holds another state than %s:\n%s\n%s", x.name, all[0].name, got, want)
		}
	}
}

func TestReplicasApplyTheSame(t *testing.T) { synctest.Test(t, testReplicasApplyTheSame) }

func testReplicasApplyTheSame(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	// the first leader must stay leader, since it gets all proposals
	all := s.seats(t, 3*fixture.SteadyHeartbeat)
	first, others := leader(t, all)
	propose(t, first, s.genesis(t))
	agreeAt(t, epochs(t, first, 1, 20), all...)
	if name, address := others[0].Leader(); name != first.name || address != s.address(first.name) {
		t.Errorf("%s thinks that %q at %q leads, not %s", others[0].name, name, address, first.name)
	}
	if _, err := others[0].Propose(t.Context(), s.genesis(t)); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a follower took a command: %v", err)
	}
	index, err := first.Propose(t.Context(), s.genesis(t))
	if !IsRefusal(err) || !errors.Is(err, state.ErrExists) {
		t.Errorf("a second genesis: %v", err)
	}
	agreeAt(t, index, all...)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := first.Propose(canceled, s.genesis(t)); !errors.Is(err, context.Canceled) {
		t.Errorf("proposed for a caller that is gone: %v", err)
	}
}

func TestLargeCommandIsRefused(t *testing.T) {
	tier.Long.Require(t)
	s := newSite(t, "ada")
	first, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, first, s.genesis(t))
	before := first.Raft.LastIndex()
	if _, err := first.Propose(t.Context(), make([]byte, state.MaxCommand+1)); !IsRefusal(err) {
		t.Errorf("64 KiB and a byte: %v", err)
	}
	if after := first.Raft.LastIndex(); after != before {
		t.Errorf("the log grew from %d to %d", before, after)
	}
	if _, err := first.Propose(t.Context(), make([]byte, state.MaxCommand)); !errors.Is(err,
		state.ErrFormat) {
		t.Errorf("64 KiB of zeros: %v", err)
	}
}

func TestLeaderKilled(t *testing.T) { synctest.Test(t, testLeaderKilled) }

func testLeaderKilled(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, 500*time.Millisecond)
	old, others := leader(t, all)
	propose(t, old, s.genesis(t))
	index := epochs(t, old, 1, 5)
	old.kill()
	began, files := time.Now(), fixture.DirDigests(t, old.dir)
	next, rest := leader(t, others)
	took := time.Since(began)
	t.Logf("%s leads %v after %s was killed", next.name, took, old.name)
	if took > 3*time.Second {
		t.Errorf("a new leader after %v, want less than 3 s", took)
	}
	if got := next.State().Index; got > index { // the new leader has neither lost nor added entries
		t.Errorf("the new leader is at %d, beyond %d", got, index)
	}
	index = epochs(t, next, 6, 10)
	agreeAt(t, index, next, rest[0])
	if _, err := old.Propose(t.Context(), s.genesis(t)); err == nil || IsRefusal(err) {
		t.Errorf("the dead leader answered: %v", err)
	}
	old.stop(false)
	if fixture.DirDigests(t, old.dir) != files {
		t.Error("the dead leader wrote to its directory")
	}
	s.open(t, old, 500*time.Millisecond) // the machine restarts with what was on its disk
	agreeAt(t, index, append(others, old)...)
}

func TestReplicaCatchesUp(t *testing.T) {
	for _, way := range []string{"log", "snapshot"} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testReplicaCatchesUp(t, way) })
		})
	}
}

func testReplicaCatchesUp(t *testing.T, way string) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, fixture.SteadyHeartbeat)
	first, others := leader(t, all)
	propose(t, first, s.genesis(t))
	agreeAt(t, epochs(t, first, 1, 3), all...)
	away := others[0]
	away.stop(false)
	first, _ = leader(t, []*seat{first, others[1]})
	epochs(t, first, 4, 40)
	if way == "snapshot" {
		forget(t, first)
	}
	index := epochs(t, first, 41, 42)
	s.open(t, away, fixture.SteadyHeartbeat)
	agreeAt(t, index, first, others[1], away)
	snaps, err := away.Snapshots.List()
	if err != nil || (len(snaps) > 0) != (way == "snapshot") {
		t.Errorf("caught up by %d snapshots, %v", len(snaps), err)
	}
	away.stop(false) // check that the state survives a restart
	s.open(t, away, fixture.SteadyHeartbeat)
	agreeAt(t, index, first, away)
	for _, x := range []*seat{first, away} {
		if files := ownersFiles(t, x.dir); way == "snapshot" && files < 3 {
			// Expect the log file and the two files of a snapshot.
			t.Errorf("%s has %d files", x.name, files)
		}
	}
}

// ownersFiles counts the files below a directory. It fails the test if anything there is accessible
// to other users.
func ownersFiles(t *testing.T, dir string) (n int) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == dir { // the caller sets the permissions of dir itself
			return err
		}
		if !d.IsDir() {
			n++
		}
		if info, err := d.Info(); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v, %v", path, info.Mode(), err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Opening a replica restricts the permissions of snapshots that an earlier version left readable by
// other users.
func TestOldSnapshotsBecomeTheOwners(t *testing.T) {
	tier.Long.Require(t)
	s := newSite(t, "ada")
	first, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, first, s.genesis(t))
	forget(t, first)
	first.stop(false)
	dir := filepath.Join(first.dir, SnapshotsDir)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil || len(files) != 2 {
		t.Fatalf("%q, %v", files, err)
	}
	for _, f := range files {
		if err := os.Chmod(f, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	s.open(t, first, fixture.SteadyHeartbeat)
	ownersFiles(t, first.dir)
}

// forget makes a replica snapshot its state and drop the log before it.
func forget(t *testing.T, x *seat) {
	t.Helper()
	conf := x.Raft.ReloadableConfig()
	conf.TrailingLogs = 1
	if err := x.Raft.ReloadConfig(conf); err != nil {
		t.Fatal(err)
	}
	if err := x.Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
}

func TestReplicasStartAgainFromDisk(t *testing.T) { synctest.Test(t, testReplicasStartAgainFromDisk) }

func testReplicasStartAgainFromDisk(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, 2*fixture.SteadyHeartbeat)
	first, _ := leader(t, all)
	propose(t, first, s.genesis(t))
	agreeAt(t, epochs(t, first, 1, 10), all...)
	for _, x := range all {
		forget(t, x)
	}
	index := epochs(t, first, 11, 15)
	agreeAt(t, index, all...)
	for _, x := range all {
		x.stop(true)
	}
	for _, x := range all {
		s.open(t, x, 2*fixture.SteadyHeartbeat)
	}
	agreeAt(t, index, all...)
	first, _ = leader(t, all)
	agreeAt(t, epochs(t, first, 16, 17), all...)
}

func TestLeadershipIsHandedOn(t *testing.T) { synctest.Test(t, testLeadershipIsHandedOn) }

func testLeadershipIsHandedOn(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, 2*time.Second) // an election would take longer than the test allows
	old, others := leader(t, all)
	propose(t, old, s.genesis(t))
	began := time.Now()
	old.stop(true)
	next, _ := leader(t, others)
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("%s leads only %v later", next.name, took)
	}
}

func TestLeadRunsOneReignAtATime(t *testing.T) { synctest.Test(t, testLeadRunsOneReignAtATime) }

func testLeadRunsOneReignAtATime(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, fixture.SteadyHeartbeat)
	type leaderCtx struct {
		name string
		term uint64
		ends <-chan struct{}
	}
	reigns := make(chan leaderCtx, 10)
	ctx, cancel := context.WithCancel(t.Context())
	var leading sync.WaitGroup
	for _, x := range all {
		r := x.Replica
		leading.Go(func() {
			r.RunWhileLeader(ctx, func(ctx context.Context, term uint64) {
				reigns <- leaderCtx{x.name, term, ctx.Done()}
				<-ctx.Done()
			})
		})
	}
	a := <-reigns
	first, _ := leader(t, all)
	if a.name != first.name || a.term != first.Term() {
		t.Errorf("%s reigns in term %d, but %s leads in %d", a.name, a.term, first.name, first.Term())
	}
	propose(t, first, s.genesis(t))
	if err := first.Raft.LeadershipTransfer().Error(); err != nil {
		t.Fatal(err)
	}
	<-a.ends
	b := <-reigns
	if b.name == a.name || b.term <= a.term {
		t.Errorf("after %s in term %d came %s in term %d", a.name, a.term, b.name, b.term)
	}
	for _, x := range all { // a new leader sees everything committed before its term
		if x.name == b.name && x.State().Cluster != "shop" {
			t.Error("the new leader has not applied what was committed before")
		}
	}
	cancel()
	<-b.ends
	leading.Wait()
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	tier.Long.Require(t)
	for _, file := range []string{"state.bin", "meta.json"} {
		t.Run(file, func(t *testing.T) {
			s := newSite(t, "ada")
			all := s.seats(t, fixture.SteadyHeartbeat)
			first, _ := leader(t, all)
			propose(t, first, s.genesis(t))
			epochs(t, first, 1, 5)
			forget(t, first)
			first.stop(false)
			found, err := filepath.Glob(filepath.Join(first.dir, "snapshots", "*", file))
			if err != nil || len(found) != 1 {
				t.Fatalf("snapshot files %v, %v", found, err)
			}
			b, err := os.ReadFile(found[0])
			if err != nil {
				t.Fatal(err)
			}
			if file == "meta.json" { // its CRC is no protection against an attacker
				b = bytes.Replace(b, []byte(`"Term":`), []byte(`"Term":1`), 1)
			} else {
				if bytes.Contains(b, []byte("shop")) {
					t.Error("the snapshot lies there in the clear")
				}
				b[len(b)/2] ^= 1
			}
			if err := os.WriteFile(found[0], b, 0o600); err != nil {
				t.Fatal(err)
			}
			err = NewReplica().Load(first.dir, first.box, first.log)
			if err == nil || !strings.Contains(err.Error(), "snapshot") ||
				!strings.Contains(err.Error(), "join again") {
				t.Fatalf("opened: %v", err)
			}
		})
	}
}

func TestKilledSnapshotsWriteNothing(t *testing.T) {
	s := newSite(t, "ada")
	first, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, first, s.genesis(t))
	forget(t, first)
	voters := raft.Configuration{Servers: []raft.Server{{ID: "ada", Address: "x"}}}
	begun, err := first.Snapshots.Create(1, 3, 2, voters, 1, first.trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := begun.Write([]byte("{}")); err != nil {
		t.Fatal(err)
	}
	first.kill()
	before := fixture.DirDigests(t, first.dir)
	if _, err := first.Snapshots.Create(1, 91, 2, voters, 1, first.trans); !errors.Is(err,
		disk.ErrKilled) {
		t.Errorf("snapshot begun after the kill: %v", err)
	}
	if err := begun.Close(); !errors.Is(err, disk.ErrKilled) {
		t.Errorf("snapshot ended after the kill: %v", err)
	}
	if err := begun.Cancel(); !errors.Is(err, disk.ErrKilled) {
		t.Errorf("snapshot cancelled after the kill: %v", err)
	}
	if fixture.DirDigests(t, first.dir) != before {
		t.Error("the directory changed after the kill")
	}
}

// TestSnapshotFromAfarIsAnchored simulates a broken connection: the follower stored the entries
// after the snapshot, its response was lost, and the leader sends the entries again.
func TestSnapshotFromAfarIsAnchored(t *testing.T) {
	s := openStore(t, filepath.Join(t.TempDir(), "raft.db"), fixture.NewBox(t))
	snaps := &SnapshotStore{gate: s.Gate, logs: s}
	for _, c := range []struct {
		name         string
		log          []*raft.Log
		index, term  uint64
		first, after uint64
	}{
		{"no snapshot", entries(1, 5), 0, 0, 1, 5},
		{"of this log", entries(1, 5), 4, 1, 1, 5},
		{"far ahead", entries(1, 5), 40, 3, 40, 40},
		{"ahead by one", entries(1, 5), 6, 3, 6, 6},
		{"the entry lacks, later ones are there", entries(41, 45), 40, 3, 40, 45},
		{"of another term than the log", entries(1, 9), 5, 8, 5, 9},
		{"empty log", nil, 7, 2, 7, 7},
	} {
		if err := s.DeleteRange(0, 1000); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.StoreLogs(c.log), snaps.anchor(c.index, c.term)); err != nil {
			t.Fatal(err)
		}
		if e := edges(t, s); e != [2]uint64{c.first, c.after} {
			t.Errorf("%s: the log reaches from %d to %d, want %d to %d", c.name, e[0], e[1], c.first,
				c.after)
		}
		var l raft.Log
		if err := s.GetLog(c.index, &l); c.index > 0 && (err != nil || l.Term != c.term) {
			t.Errorf("%s: entry %d is %+v, %v", c.name, c.index, l, err)
		}
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	never := func(*state.State) bool { return false }
	if _, err := NewReplica().Wait(ctx, never); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

// An older leader keeps commands of a newer version out of the log. If such a command is already in
// the log, an older replica applies neither that command nor any later one, takes no snapshot, and
// reports the problem.
func TestNewerCommandStopsAnOlderReplica(t *testing.T) {
	tier.Long.Require(t)
	s := newSite(t, "ada")
	r, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, r, s.genesis(t))
	c, err := state.DecodeCommand(s.genesis(t))
	if err != nil {
		t.Fatal(err)
	}
	c.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 1<<15,
		protowire.VarintType), 1))
	newer, err := proto.MarshalOptions{Deterministic: true}.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	before, index := r.Raft.LastIndex(), r.State().Index
	if _, err := r.Propose(t.Context(), newer); !IsRefusal(err) || !errors.Is(err, state.ErrNewer) {
		t.Errorf("proposed: %v", err)
	}
	if after := r.Raft.LastIndex(); after != before {
		t.Errorf("the log grew from %d to %d", before, after)
	}

	if err := r.Raft.Apply(newer, ApplyTimeout).Error(); err != nil { // as a newer leader does
		t.Fatal(err)
	}
	if err := <-r.NewerVersion; !errors.Is(err, state.ErrNewer) ||
		!strings.Contains(err.Error(), "log entry ") {
		t.Errorf("the replica says %v", err)
	}
	if err := r.Raft.Apply(epoch(t, 1), ApplyTimeout).Error(); err != nil {
		t.Fatal(err)
	}
	if got := r.State().Index; got != index {
		t.Errorf("applied up to %d, want %d", got, index)
	}
	if err := r.Raft.Snapshot().Error(); err == nil ||
		!strings.Contains(err.Error(), state.ErrNewer.Error()) {
		t.Errorf("snapshot: %v", err)
	}
}

// newerSnapshot returns a snapshot of s with an extra field that is unknown to this version.
func newerSnapshot(t *testing.T, s *state.State) []byte {
	t.Helper()
	b, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := bytes.Cut(b, []byte("\n"))
	body = bytes.Replace(body, []byte("{"), []byte(`{"Treaties":3,`), 1)
	return append(fmt.Appendf(nil, "choir state 1 %x\n", sha256.Sum256(body)), body...)
}

// An older replica stops immediately when the leader sends it a snapshot of a newer version.
func TestNewerSnapshotStopsAnOlderReplica(t *testing.T) {
	r := NewReplica()
	body := newerSnapshot(t, r.State())
	if err := (*FSM)(r).Restore(io.NopCloser(bytes.NewReader(body))); !errors.Is(err, state.ErrNewer) {
		t.Errorf("restored: %v", err)
	}
	select {
	case err := <-r.NewerVersion:
		if !errors.Is(err, state.ErrNewer) || !strings.Contains(err.Error(), "snapshot") {
			t.Errorf("the replica says %v", err)
		}
	default:
		t.Error("the replica goes on")
	}
}

// If a newer version's snapshot is on disk, the older version refuses to start and explains why. It
// does not fall back to the previous snapshot, whose log entries are gone.
func TestNewerSnapshotOnDisk(t *testing.T) {
	tier.Long.Require(t)
	s := newSite(t, "ada")
	r, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, r, s.genesis(t))
	epochs(t, r, 1, 5)
	forget(t, r)
	metas, err := r.Snapshots.List()
	if err != nil || len(metas) != 1 {
		t.Fatalf("snapshots %v, %v", metas, err)
	}
	m := metas[0]
	sink, err := r.Snapshots.Create(m.Version, m.Index+1, m.Term, m.Configuration,
		m.ConfigurationIndex,
		r.trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(newerSnapshot(t, r.State())); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	r.stop(false)
	err = NewReplica().Load(r.dir, r.box, r.log)
	if !errors.Is(err, state.ErrNewer) {
		t.Fatalf("opened: %v", err)
	}
}

// A leader's read index is that of its last command, ignoring Raft's internal entries. The leader
// returns it only after it has applied everything that earlier leaders committed.
func TestCommittedCountsCommands(t *testing.T) { synctest.Test(t, testCommittedCountsCommands) }

func testCommittedCountsCommands(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, 1500*time.Millisecond) // one leader for the whole test
	first, others := leader(t, all)
	index := propose(t, first, s.genesis(t))
	if _, err := first.ReadIndex(t.Context()); err != ErrNotLeader {
		t.Errorf("before its reign: %v", err)
	}
	if _, leads := first.awaitLeaderBarrier(t.Context()); !leads {
		t.Fatal("it does not lead")
	}
	if got, err := first.ReadIndex(t.Context()); err != nil || got != index {
		t.Errorf("after a barrier: %d, %v, want %d", got, err, index)
	}
	index = epochs(t, first, 1, 3)
	if got, err := first.ReadIndex(t.Context()); err != nil || got != index {
		t.Errorf("%d, %v, want %d", got, err, index)
	}
	forget(t, first)
	if got, err := first.ReadIndex(t.Context()); err != nil || got != index {
		t.Errorf("after a snapshot: %d, %v, want %d", got, err, index)
	}
	if _, err := others[0].ReadIndex(t.Context()); err != ErrNotLeader {
		t.Errorf("a follower: %v", err)
	}
	for _, x := range others {
		x.kill()
	}
	if _, err := first.ReadIndex(t.Context()); err != ErrNotLeader {
		t.Errorf("alone: %v", err)
	}
}

// Raft's bootstrap writes the term first and the voters second, so a crash can happen between the
// two.
func TestAFounderThatCrashedInItsBootstrapLeads(t *testing.T) {
	s := newSite(t, "ada")
	x := s.seat(t, "ada")
	log := openStore(t, filepath.Join(x.dir, LogFile), x.box.Sub("raft"))
	if err := errors.Join(log.SetUint64([]byte(keyTerm), 1), log.Close()); err != nil {
		t.Fatal(err)
	}
	s.open(t, x, 50*time.Millisecond)
	if !x.HasVote("ada") {
		t.Fatal("it has no vote")
	}
	leader(t, []*seat{x})
}
