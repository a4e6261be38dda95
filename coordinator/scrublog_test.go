package coordinator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"

	"go.etcd.io/bbolt"
)

// Log entries and snapshots that are corrupted on disk are detected and replaced while the
// coordinator runs, so it can restart with the same state. Intact files cause no report.
func TestDamagedLogIsRepaired(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		f.submit(testJob(t, 1))
		m := f.member("c2")
		f.eventually("c2 is ready", func() bool { return m.ready() == nil })
		index := f.wait("c2", "the job is there",
			func(s *state.State) bool { return s.Jobs["job"] != nil }).Index
		for _, victim := range []uint64{0, 2, index} {
			found := 0
			if victim > 0 {
				f.damageEntry(m, victim)
			}
			if err := m.replica.Scrub(t.Context(), func(string) { found++ }); err != nil ||
				(found == 1) != (victim > 0) {
				t.Fatalf("entry %d of %d: %d found, %v", victim, index, found, err)
			}
		}
		newest, err := m.replica.Snapshots.Verify()
		if err != nil || newest.Index < index {
			t.Fatalf("the newest snapshot ends at %d of %d, %v", newest.Index, index, err)
		}
		file := filepath.Join(m.replica.Snapshots.Dir, newest.ID, "state.bin")
		sealed, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		sealed[len(sealed)/2] ^= 1
		if err := os.WriteFile(file, sealed, 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond) // snapshot names contain the time in milliseconds
		if err := m.replica.Scrub(t.Context(), m.logDamaged); err != nil {
			t.Fatal(err)
		}
		if body := readyz(m); !strings.Contains(body,
			"damaged Raft log entries or snapshots found on disk since startup: 1,") ||
			!strings.Contains(body, newest.ID) {
			t.Errorf("readyz says %s", body)
		}
		f.kill("c2")
		f.restart(m)
		f.wait("c2", "it knows the job",
			func(s *state.State) bool { return s.Jobs["job"] != nil && s.Index >= index })
		f.eventually("c2 is ready", func() bool { return readyz(f.member("c2")) == "ok\n" })
		f.kill(f.other("c2")) // c2 is now needed for a majority, so it must be able to vote and commit
		f.newToken(f.operatorsAt("c2"))
	})
}

// damageEntry flips a bit of an entry in raft's log.
func (f *testFederation) damageEntry(m *testMember, index uint64) {
	f.t.Helper()
	err := m.replica.RaftLog.DB.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(cluster.LogBucket)
		v := append([]byte(nil), b.Get(cluster.IndexKey(index))...)
		v[len(v)/2] ^= 1
		return b.Put(cluster.IndexKey(index), v)
	})
	if err != nil {
		f.t.Fatal(err)
	}
}
