package blobs

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"
	"testing/synctest"

	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/memory"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// follower is a node that trains in each round of a job, and has memory for the model.
type follower struct {
	*Fetcher
	t     *testing.T
	dir   string
	shelf *blobShelf
	file  []byte   // the coordinator's shadow
	ids   [][]byte // of the shadows so far

	reserved int    // number of open reservations
	yield    func() // of the last one
}

func withFollower(t *testing.T, test func(*testing.T, *follower)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &follower{t: t, dir: t.TempDir()}
		f.Fetcher, f.shelf = withShelf(t, f.dir)
		f.Reserve = func(_ int64, yield func()) (func(), bool) {
			f.reserved++
			f.yield = yield
			return func() { f.reserved-- }, true
		}
		f.file, _ = nodetest.Encode(t, nodetest.Model(t, "m", 1))
		f.fetch("whole")
		test(t, f)
	})
}

// fetch fetches the current shadow, and checks which requests that takes.
func (f *follower) fetch(requests string) {
	f.t.Helper()
	id := f.shelf.put(slices.Clone(f.file))
	f.ids = append(f.ids, id)
	f.shelf.want(f.t, f.Fetcher, &choirv1.Task{Model: id, Shadowed: true}, id, requests)
}

func (f *follower) nextRound(requests string) {
	f.t.Helper()
	next := nodetest.Model(f.t, "m", uint64(len(f.ids)+1))
	exact, _ := nodetest.Encode(f.t, next)
	f.shelf.chain, _ = shadow.Advance(f.file, exact, next.Network, nil)
	f.fetch(requests)
}

func (f *follower) restart() { f.Cache = NewCache(f.dir, f.Cache.box, true) }

// isWritten reports whether the current shadow is on disk as a whole.
func (f *follower) isWritten() bool {
	file, _ := f.Cache.kept("job", keptTraining).Peek(hex.EncodeToString(f.ids[len(f.ids)-1]))
	return file != nil
}

func TestRoundsWriteDiffsAndOccasionalCheckpoints(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		const rounds = 2 * (maxLoggedDiffs + 1)
		written := 0
		for range rounds {
			f.nextRound("chain")
			if f.isWritten() {
				written++
			}
		}
		// The diffs of this tiny model soon add up to its size.
		if written < 2 || written > rounds/2 || f.reserved != 1 {
			t.Errorf("%d checkpoints in %d rounds, %d reservations", written, rounds, f.reserved)
		}
		if files := f.Cache.kept("job", keptTraining).Files(); len(files) > 3 {
			t.Errorf("the cache has %d files", len(files))
		}
	})
}

func TestRestartRebuildsTheBaseWithoutADownload(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.nextRound("chain")
		if f.isWritten() {
			t.Fatal("the model was written")
		}
		// The node was killed between logging the next diff and recording it.
		b := f.Cache.base("job")
		f.Cache.kept("job", keptTraining).Write(diffsFile, int(b.logged), f.shelf.chain)
		f.restart()
		if file, _ := f.Cache.Find(f.ids[1]); !bytes.Equal(file, f.file) {
			t.Error("the base is not found")
		}
		f.nextRound("chain")
		f.nextRound("chain")
		f.restart()
		f.fetch("")
	})
}

func TestLostLogMeansTheWholeModel(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.nextRound("chain")
		f.Cache.kept("job", keptTraining).Remove(diffsFile)
		f.restart()
		f.nextRound("whole")
	})
}

func TestModelLeavesMemoryWhenItIsNeeded(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.nextRound("chain")
		file := f.Cache.resident.get().file
		if !f.Keeps(file) || f.Keeps(slices.Clone(file)) {
			t.Error("Keeps does not identify the model in memory")
		}
		f.yield()
		synctest.Wait()
		if f.reserved != 0 || f.Keeps(file) {
			t.Error("the model is still in memory")
		}
		f.Reserve = func(int64, func()) (func(), bool) { return nil, false }
		for range 2 {
			f.nextRound("chain")
			if !f.isWritten() {
				t.Error("a node without memory must write each model")
			}
		}
	})
}

func TestLargeBuiltInModelIsNotKept(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.recordBase(&choirv1.Task{Key: &choirv1.RoundKey{Job: "job"}}, base{id: f.ids[0]},
			make([]byte, memory.LargeBytes), nil)
		if f.reserved != 0 {
			t.Error("it is kept")
		}
	})
}

func TestDestroyedModelCannotBeRebuilt(t *testing.T) {
	for name, destroy := range map[string]func(*follower) error{
		"checkpoint": func(f *follower) error { return f.Cache.DestroyBlob([32]byte(f.ids[0])) },
		"base":       func(f *follower) error { return f.Cache.DestroyBlob([32]byte(f.ids[1])) },
		"job":        func(f *follower) error { return f.Cache.DestroyJob("job") },
		"ended":      func(f *follower) error { f.Cache.Forget("job"); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			withFollower(t, func(t *testing.T, f *follower) {
				f.nextRound("chain")
				if err := destroy(f); err != nil || f.reserved != 0 {
					t.Errorf("%d reservations are left: %v", f.reserved, err)
				}
				for _, file := range f.Cache.kept("job", keptTraining).Files() {
					if file.Name() != baseFile {
						t.Errorf("%s is left", file.Name())
					}
				}
				f.fetch("whole")
			})
		})
	}
}
