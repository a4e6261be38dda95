package coordinator

import (
	"slices"
	"testing"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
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

// No job names the encoder, as after the job was deleted. The model can still be released.
func TestAHeldReleaseKeepsItsEncoder(t *testing.T) {
	id := state.Digest{7}
	held := state.Release{Model: "m", Version: 1, Hold: &state.Hold{}, Encoders: []state.Digest{id},
		Variants: []state.Variant{{Name: "float32", Blob: state.Digest{1},
			Reason: audit.ReasonHeld}}}
	for _, deleted := range []bool{false, true} {
		held.Deleted = deleted
		s := state.New()
		s.Releases["m"] = []state.Release{held}
		needed, _ := neededBlobs(s)
		for _, blob := range []state.Digest{id, held.Variants[0].Blob} {
			live := slices.Contains(liveBlobs(s), blob)
			if live == deleted || needed[blob] == deleted {
				t.Errorf("deleted %v: blob %d is live: %v, needed: %v",
					deleted, blob[0], live, needed[blob])
			}
		}
	}
}
