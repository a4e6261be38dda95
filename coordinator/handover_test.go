package coordinator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/state"
)

// takeNothing makes a coordinator's blob writes fail, without affecting other writes, by replacing
// the blob directory with a file. The returned function restores the directory.
func (f *testFederation) takeNothing(name string) (again func()) {
	f.t.Helper()
	dir := filepath.Join(f.member(name).cfg.Dir, "blobs")
	if err := os.Rename(dir, dir+".away"); err != nil {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		f.t.Fatal(err)
	}
	return func() {
		f.t.Helper()
		if err := os.Remove(dir); err != nil {
			f.t.Fatal(err)
		}
		if err := os.Rename(dir+".away", dir); err != nil {
			f.t.Fatal(err)
		}
	}
}

// A leader that cannot store a model transfers leadership in the middle of a round. The new leader
// finishes the same attempt with all updates. The old leader reports that it is not ready until it
// has disk space again, and then fetches the model.
func TestLeaderWithoutRoomHandsOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, nodes, tasks := trained(t, 3, Observer{}, "a", "b")
		full := f.leader()
		again := f.takeNothing(full)
		taker := ""
		for _, v := range f.voters {
			if v.Name != full {
				taker = v.Name
			}
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			nodes[0].answer(taker, tasks[0], 4)
		}()
		nodes[1].answer(taker, tasks[1], 6)
		<-done
		r := f.round(taker, 1, state.PhaseClosed)
		if r.Count != 2 || r.Attempt != 1 {
			t.Fatalf("round %+v", r)
		}
		leader := f.leader()
		if leader == full {
			t.Errorf("%s still leads, whose disk takes nothing", full)
		}
		if back := f.round(full, 1, state.PhaseClosed); back.Next != r.Next {
			t.Errorf("%s has closed the round with another model", full)
		}
		if f.member(full).blobs.Has(r.Next) || !f.member(leader).blobs.Has(r.Next) {
			t.Error("the model lies where there is no room, or does not where it was made")
		}
		notReady := func() bool {
			err := f.member(full).ready()
			return err != nil &&
				strings.Contains(err.Error(), "coordinator "+full+" cannot write models to its disk: ")
		}
		f.eventually("it says that it is not ready", notReady)
		again()
		f.eventually("it is ready again, by itself", func() bool { return f.member(full).ready() == nil })
		if body, err := f.member(full).blobs.Get(f.ctx(), r.Next); err != nil || len(body) == 0 ||
			!f.member(full).blobs.Has(r.Next) {
			t.Errorf("with room again: %v", err)
		}
	})
}
