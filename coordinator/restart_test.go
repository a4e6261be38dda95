package coordinator

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/protocol"
	"choir.example/internal/state"

	"github.com/hashicorp/raft"
)

// shutDown stops a coordinator cleanly. The returned member can be restarted.
func (f *testFederation) shutDown(name string) *testMember {
	f.mu.Lock()
	m := f.running[name]
	delete(f.running, name)
	f.mu.Unlock()
	m.cancel()
	return m
}

// spoilEntry makes a replay reject a command that was accepted, as a changed rule could.
func (f *testFederation) spoilEntry(m *testMember, index uint64) {
	f.t.Helper()
	var entry raft.Log
	if err := m.replica.RaftLog.GetLog(index, &entry); err != nil {
		f.t.Fatal(err)
	}
	entry.Data = []byte("not a command")
	if err := m.replica.RaftLog.StoreLog(&entry); err != nil {
		f.t.Fatal(err)
	}
}

// trainToRelease trains a job on one node until c1 has its release, and returns c1's state.
func (f *testFederation) trainToRelease() *state.State {
	f.t.Helper()
	f.agreed()
	defer f.enrol("a")[0].busy()()
	f.submit(testJob(f.t, 1))
	return f.wait("c1", "a release", func(s *state.State) bool { return len(s.Releases["toy"]) > 0 })
}

func TestRestartKeepsAReleaseThatAReplayWouldLose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		before := f.trainToRelease()
		f.spoilEntry(f.member("c1"), before.Releases["toy"][0].Index)
		f.restart(f.shutDown("c1"))
		f.token(time.Hour)
		after := f.member("c1").replica.State()
		root, err := after.Log.RootAt(before.Log.Size())
		if err != nil || root != before.Log.Root() || len(after.Releases["toy"]) != 1 {
			t.Errorf("the history changed: %d releases, error %v", len(after.Releases["toy"]), err)
		}
	})
}

func TestRestartAfterAKillRefusesToLoseARelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1, func(_ *Config, deps *Deps) { deps.Version = "v1.2.3" })
		before := f.trainToRelease()
		f.spoilEntry(f.member("c1"), before.Releases["toy"][0].Index)
		m := f.kill("c1")
		<-m.done

		// A successful start would delete these files.
		for _, name := range []string{"spool/upload", "snapshots/1-1-1.tmp/state.bin"} {
			path := filepath.Join(m.cfg.Dir, name)
			err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
			if err != nil {
				t.Fatal(err)
			}
		}
		files := fixture.DirDigests(t, m.cfg.Dir)
		m.deps.Version = "v2.0.0"
		_, err := New(m.cfg, m.deps)
		if !errors.Is(err, cluster.ErrHistoryChanged) || !strings.Contains(err.Error(), "v1.2.3") {
			t.Errorf("opened with error %v", err)
		}
		if fixture.DirDigests(t, m.cfg.Dir) != files {
			t.Error("the refusal changed a file")
		}
	})
}

func TestEveryCoordinatorTakesASnapshotAfterAdoption(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		for _, v := range f.voters {
			snapshots := f.member(v.Name).replica.Snapshots
			f.eventually(v.Name+" has a snapshot of the current protocol", func() bool {
				newest, err := snapshots.Verify()
				if err != nil {
					return false
				}
				_, content, err := snapshots.Open(newest.ID)
				if err != nil {
					return false
				}
				defer content.Close()
				s, err := state.Read(content)
				return err == nil && s.Speaks() == protocol.Current
			})
		}
	})
}

// A round that is open in the snapshot is reported like one that a replay opens.
func TestOpenRoundContinuesAfterACleanStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a")
		f.submit(testJob(t, 2))
		f.statistics(nodes)
		task := f.tasks(nodes)[0]
		f.restart(f.shutDown("c1"))
		if f.member("c1").rounds.Openings.Of(task.Key).At.IsZero() {
			t.Error("the coordinator does not time the open round")
		}
		f.eventually("c1 is ready", func() bool { return f.member("c1").ready() == nil })
		defer nodes[0].busy()()
		f.round("c1", 2, state.PhaseClosed)
	})
}

// Without a majority, a restarted coordinator cannot apply the entries after its checkpoint. The
// blobs that they refer to look unused, but must stay.
func TestNoBlobIsDeletedBeforeTheCoordinatorHasCaughtUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		f.agreed()
		id, err := f.member("c1").blobs.Put([]byte("a model that only the last entry names"))
		if err != nil {
			t.Fatal(err)
		}
		c1 := f.kill("c1")
		c2 := f.kill("c2")
		<-f.kill("c3").done
		written := time.Now().Add(-2 * orphanBlobAge)
		if err := os.Chtimes(c1.blobs.Path(id), written, written); err != nil {
			t.Fatal(err)
		}
		f.restart(c1)
		time.Sleep(time.Minute) // virtual time, for several sweeps
		if !f.member("c1").blobs.Has(id) {
			t.Error("the blob was deleted without a majority")
		}
		f.restart(c2)
		f.eventually("the unused blob is deleted", func() bool { return !f.member("c1").blobs.Has(id) })
	})
}
