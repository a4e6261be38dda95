package coordinator

import (
	"slices"
	"testing"

	"choir.example/internal/coordinator/state"
)

func TestAnEncoderLastsAsLongAsItsRelease(t *testing.T) {
	id, s := state.Digest{7}, state.New()
	for _, deleted := range []bool{false, true} {
		s.Releases["m"] = []state.Release{{Model: "m", Version: 1, Deleted: deleted,
			Encoders: []state.Digest{id},
			Variants: []state.Variant{{Name: "float32", Blob: state.Digest{1}, Published: true}}}}
		needed, _ := neededBlobs(s)
		if live := slices.Contains(liveBlobs(s), id); live == deleted || needed[id] == deleted {
			t.Errorf("deleted %v: live %v, needed %v", deleted, live, needed[id])
		}
	}
}
