package state_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A private job whose budget is spent publishes its model if it has a new one. It must not publish
// its held model a second time.
func TestAHeldModelIsNotNew(t *testing.T) {
	spec, err := proto.Marshal(&choirv1.JobSpec{Name: "j", Model: "m"})
	if err != nil {
		t.Fatal(err)
	}
	s := state.New()
	s.Releases["m"] = []state.Release{{Model: "m", Version: 1, Job: "j", Round: 2},
		{Model: "m", Version: 2, Job: "j", Round: 5, Hold: &state.Hold{}}}
	for _, c := range []struct {
		release, held, trained uint64
		want                   bool
	}{
		{held: 2, trained: 5},
		{held: 2, trained: 6, want: true},
		{release: 1, held: 2, trained: 5},
		{release: 1, trained: 5, want: true},
	} {
		j := &state.Job{Name: "j", Spec: spec, Release: c.release, Held: c.held, Trained: c.trained}
		if got := s.HasNewModel(j); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// Release 3 was published while release 2 was held. Release 4 copies release 2.
func TestAForcedReleaseRollsBackToTheReleaseThatItReplaced(t *testing.T) {
	release := func(version uint64, blob byte) state.Release {
		return state.Release{Model: "m", Version: version,
			Variants: []state.Variant{{Blob: state.Digest{blob}, Published: true}}}
	}
	for forced, want := range map[bool]uint64{true: 3, false: 1} {
		copied := release(4, 2)
		copied.From = 2
		copied.Forced = forced
		s := state.New()
		s.Releases["m"] = []state.Release{release(1, 1), release(2, 2), release(3, 3), copied}
		if got, _ := s.RollbackTarget(copied); got.Version != want {
			t.Errorf("forced %v: got release %d, want %d", forced, got.Version, want)
		}
	}
}
