package cluster

import (
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// alone starts a federation with one replica.
func alone(t *testing.T) (*site, *seat) {
	t.Helper()
	s := newSiteInMemory(t, "ada")
	x, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, x, s.genesis(t))
	return s, x
}

// token returns a command that adds a record with the given id to the audit log.
func token(t *testing.T, id string) []byte {
	t.Helper()
	create := &choirv1.CreateToken{Id: id, SecretHash: slices.Repeat([]byte{1}, 32),
		ExpiresMs: 1 << 50, Role: "node"}
	return encode(t, &choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: create}})
}

// editLog calls edit with the log of a stopped replica.
func (x *seat) editLog(t *testing.T, edit func(*LogStore) error) {
	t.Helper()
	store := openStore(t, filepath.Join(x.dir, LogFile), x.box.Sub("raft"))
	if err := errors.Join(edit(store), store.Close()); err != nil {
		t.Fatal(err)
	}
}

// replaceCommand makes an entry have another effect on replay, as a changed rule would.
func (x *seat) replaceCommand(t *testing.T, index uint64, command []byte) {
	t.Helper()
	x.editLog(t, func(store *LogStore) error {
		var entry raft.Log
		if err := store.GetLog(index, &entry); err != nil {
			return err
		}
		entry.Data = command
		return store.StoreLog(&entry)
	})
}

// crash kills a replica and releases its files.
func (x *seat) crash() {
	x.kill()
	x.stop(false)
}

// mustLoad checks that the directory of a stopped replica yields the state want.
func (x *seat) mustLoad(t *testing.T, want *state.State) {
	t.Helper()
	loaded := &seat{Replica: NewReplica(), name: "the loaded replica"}
	if err := loaded.Load(x.dir, x.box, x.log); err != nil {
		t.Fatal(err)
	}
	if got := loaded.State().Index; got != want.Index {
		t.Fatalf("loaded the state at entry %d, want %d", got, want.Index)
	}
	expected := &seat{Replica: NewReplica(), name: "the stopped replica"}
	expected.SetState(want)
	agreeAt(t, want.Index, expected, loaded)
}

func (x *seat) newestSnapshot(t *testing.T) raft.SnapshotMeta {
	t.Helper()
	meta, err := x.Snapshots.Verify()
	if err != nil {
		t.Fatal(err)
	}
	return meta
}

func TestCleanStopLeavesNothingToReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, x := alone(t)
		index := propose(t, x, token(t, "a"))
		want := x.State()
		x.stop(true)
		x.replaceCommand(t, index, token(t, "b"))
		x.mustLoad(t, want)

		s.open(t, x, fixture.SteadyHeartbeat)
		leader(t, []*seat{x})
		x.stop(true)
		if metas, err := x.Snapshots.List(); err != nil || len(metas) != 1 {
			t.Errorf("%d snapshots of one state, error %v", len(metas), err)
		}
	})
}

func TestChangedReplayIsRefused(t *testing.T) {
	for name, command := range map[string][]byte{
		"another record": token(t, "b"),
		"no record":      []byte("a command that is now rejected"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, x := alone(t)
				index := propose(t, x, token(t, "a"))
				want := x.State()
				epochs(t, x, 1, 1) // this write carries the checkpoint
				x.crash()
				x.replaceCommand(t, index, command)

				before := fixture.DirDigests(t, x.dir)
				err := NewReplica().Load(x.dir, x.box, x.log)
				writer := fmt.Sprintf("choir v1.2.3 (protocol %d)", protocol.Current)
				if !errors.Is(err, ErrHistoryChanged) || !strings.Contains(err.Error(), writer) {
					t.Fatalf("loaded with error %v", err)
				}
				if fixture.DirDigests(t, x.dir) != before {
					t.Error("the refusal changed a file")
				}

				// Follow the error's advice, and stop before there is a leader.
				x.replaceCommand(t, index, token(t, "a"))
				s.open(t, x, time.Minute)
				x.stop(true)
				x.replaceCommand(t, index, command)
				x.mustLoad(t, want)
			})
		})
	}
}

// Raft delivers the entries after the snapshot again, although Load has applied most of them.
func TestLoadedEntriesAreAppliedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, x := alone(t)
		propose(t, x, token(t, "a"))
		index := propose(t, x, token(t, "b"))
		before := &seat{Replica: x.Replica, name: "the killed replica"}
		x.crash()
		s.open(t, x, fixture.SteadyHeartbeat)
		if got := x.State().Index; got != index-1 {
			t.Errorf("loaded the state at entry %d, want %d", got, index-1)
		}
		if _, err := (*FSM)(x.Replica).Snapshot(); err == nil {
			t.Error("Raft got a snapshot of entries that it has not delivered")
		}
		agreeAt(t, index, before, x)
		if err := x.refused.of(index - 1); err != nil {
			t.Errorf("an entry was applied twice: %v", err)
		}
		if err := x.Raft.Snapshot().Error(); err != nil {
			t.Error(err)
		}
	})
}

func TestLogThatEndsBeforeItsCheckpointIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, x := alone(t)
		index := epochs(t, x, 1, 3)
		x.crash()
		x.editLog(t, func(store *LogStore) error { return store.DeleteRange(index-1, index) })
		err := NewReplica().Load(x.dir, x.box, x.log)
		if err == nil || !strings.Contains(err.Error(), DamageHint) {
			t.Errorf("loaded with error %v", err)
		}
	})
}

// Versions before 8 neither write the checkpoint nor remove it, and a snapshot from the leader
// overtakes it.
func TestMissingOrStaleCheckpoint(t *testing.T) {
	for _, name := range []string{"missing", "in the log", "before the snapshot"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, x := alone(t)
				propose(t, x, token(t, "a"))
				stale := checkpointOf(x.State(), "an earlier start")
				propose(t, x, token(t, "b"))
				if name == "before the snapshot" {
					epochs(t, x, 1, 3)
					forget(t, x)
				}
				index := propose(t, x, token(t, "c"))
				before := &seat{Replica: x.Replica, name: "the killed replica"}
				x.crash()
				x.editLog(t, func(store *LogStore) error {
					if name != "missing" {
						return store.Set([]byte(keyCheckpoint), stale.encode())
					}
					return store.update(func(tx *bbolt.Tx) error {
						return tx.Bucket(stableBucket).Delete([]byte(keyCheckpoint))
					})
				})
				s.open(t, x, fixture.SteadyHeartbeat)
				agreeAt(t, index, before, x)
			})
		})
	}
}

// A snapshot that is intact but cannot be decoded does not prevent a start, if the log still has
// the entries that it covers.
func TestUndecodableSnapshotIsReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, x := alone(t)
		index := propose(t, x, token(t, "a"))
		want := x.State()
		voters := x.Raft.GetConfiguration().Configuration()
		sink, err := x.Snapshots.Create(1, index, x.Term(), voters, 1, x.trans)
		if err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		x.crash()
		x.mustLoad(t, want)
		s.open(t, x, fixture.SteadyHeartbeat)
		leader(t, []*seat{x})
		epochs(t, x, 1, 1)
	})
}

func TestFinalSnapshotNamesTheVotersOfItsLastEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, x := alone(t)
		bob := x.Raft.AddNonvoter("bob", "bob:1", 0, 0)
		if err := bob.Error(); err != nil {
			t.Fatal(err)
		}
		index := epochs(t, x, 1, 1)
		if err := x.Raft.AddNonvoter("cyd", "cyd:1", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		term := x.Term()
		x.stop(true)
		meta := x.newestSnapshot(t)
		if meta.Index != index || meta.Term != term || meta.ConfigurationIndex != bob.Index() ||
			len(meta.Configuration.Servers) != 2 {
			t.Errorf("the snapshot of entry %d in term %d is %+v", index, term, meta)
		}
		s.open(t, x, fixture.SteadyHeartbeat)
		if got := x.ConfiguredCoordinators(); len(got) != 3 {
			t.Errorf("the servers are %v", got)
		}
	})
}

func TestCleanStopTruncatesTheLog(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		s, x := alone(t)
		for range trailingLogs {
			x.Raft.Barrier(0)
		}
		index := propose(t, x, token(t, "a"))
		x.stop(true)
		s.open(t, x, fixture.SteadyHeartbeat)
		if got, want := edges(t, x.RaftLog), [2]uint64{index - trailingLogs + 1, index}; got != want {
			t.Errorf("the log has the entries %v, want %v", got, want)
		}
		leader(t, []*seat{x})
		epochs(t, x, 1, 1)
	})
}

func TestAdoptionIsFollowedByOneSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, x := alone(t)
		watch := func() (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			var task sync.WaitGroup
			task.Go(func() { x.SnapshotAfterAdoptions(ctx) })
			return func() {
				cancel()
				task.Wait()
			}
		}
		adopt := func(version uint32) uint64 {
			adoption := &choirv1.AdoptProtocol{Version: version, Voters: x.State().RosterVersion()}
			body := &choirv1.Command_AdoptProtocol{AdoptProtocol: adoption}
			return propose(t, x, encode(t, &choirv1.Command{Body: body}))
		}
		expect := func(index uint64) {
			t.Helper()
			time.Sleep(time.Minute) // virtual time, for retries
			if got := x.newestSnapshot(t).Index; got != index {
				t.Errorf("the newest snapshot ends at entry %d, want %d", got, index)
			}
		}

		stop := watch()
		expect(0)
		index := adopt(protocol.Current - 1)
		expect(index)
		epochs(t, x, 1, 2)
		expect(index)
		stop()

		// The next start makes up for a snapshot that a kill prevented.
		adopt(protocol.Current)
		index = epochs(t, x, 3, 3)
		x.crash()
		s.open(t, x, fixture.SteadyHeartbeat)
		stop = watch()
		expect(index)
		stop()

		epochs(t, x, 4, 4)
		x.crash()
		s.open(t, x, fixture.SteadyHeartbeat)
		stop = watch()
		expect(index)
		stop()
	})
}

// Each release, end of a run and early stop is on the disk as soon as it has been applied. The
// commands of an ordinary round cause no write.
func TestOnlyDecisionsAreSavedAtOnce(t *testing.T) {
	tier.Long.Require(t)
	logs, err := filepath.Glob("../../../internal/state/testdata/logs/v7-real-*.log.gz")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	store := openStore(t, filepath.Join(t.TempDir(), LogFile), fixture.NewBox(t))
	store.DB.NoSync = true
	for _, path := range logs {
		r := NewReplica()
		r.RaftLog = store
		for _, entry := range recordedEntries(t, path) {
			old, written := r.State(), transactions(t, store)
			(*FSM)(r).Apply(entry)
			kind := kindOfStep(t, old, r.State())
			seen[kind]++
			saved, err := store.savedCheckpoint()
			switch {
			case err != nil:
				t.Fatal(err)
			case kind == "round" && transactions(t, store) != written:
				t.Errorf("%s: entry %d of an ordinary round caused a write", path, entry.Index)
			case kind != "round" && kind != "" && saved != checkpointOf(r.State(), ""):
				t.Errorf("%s: entry %d (%s) was not saved", path, entry.Index, kind)
			}
		}
	}
	for _, kind := range []string{"release", "rest", "early", "round"} {
		if seen[kind] == 0 {
			t.Errorf("no recorded entry is of the kind %q", kind)
		}
	}
}

// kindOfStep classifies a command by its audit records. It returns "release", "rest", "early",
// "round" for a command that leaves a round open, or "".
func kindOfStep(t *testing.T, old, next *state.State) (kind string) {
	t.Helper()
	for i := old.Log.Size(); i < next.Log.Size(); i++ {
		record, err := audit.Decode(next.Log.Record(i))
		if err != nil {
			t.Fatal(err)
		}
		switch record := record.(type) {
		case *audit.Released:
			return "release"
		case *audit.JobControlled:
			if record.Action == "rest" || record.Action == "early" {
				kind = record.Action
			}
			return kind
		}
	}
	for name, j := range next.Jobs {
		if j != old.Jobs[name] && j.Active() != nil {
			return "round"
		}
	}
	return ""
}

// recordedEntries reads one of package state's recorded logs.
func recordedEntries(t *testing.T, path string) (entries []*raft.Log) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(unpacked)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		entry := &raft.Log{}
		head, data, _ := strings.CutLast(strings.TrimSpace(line), " ")
		if _, err := fmt.Sscanf(head, "%d %d", &entry.Index, &entry.Term); err != nil {
			continue // a summary line
		}
		if entry.Data, err = base64.StdEncoding.DecodeString(data); err != nil {
			t.Fatal(err)
		}
		entries = append(entries, entry)
	}
	return entries
}
