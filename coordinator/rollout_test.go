package coordinator

import (
	"fmt"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
)

// A node is offered the newest release that it can serve. This excludes releases that were withheld
// or deleted, that are meant for other nodes, or that its version cannot read.
func TestReleaseForANode(t *testing.T) {
	published := []state.Variant{{Name: state.VariantFloat32, Published: true}}
	usual := state.Release{Model: "toy", Version: 1, Variants: published}
	for name, c := range map[string]struct {
		second func(r *state.Release)
		held   uint64
		want   string
	}{
		"two releases":   {func(*state.Release) {}, 0, "2"},
		"it has the old": {func(*state.Release) {}, 1, "2"},
		"it has the new": {func(*state.Release) {}, 2, ""},
		"withheld": {func(r *state.Release) { r.Variants = []state.Variant{{Reason: "bad"}} }, 0,
			"1"},
		"deleted": {func(r *state.Release) { r.Deleted = true }, 0, "1"},
		"too new": {func(r *state.Release) { r.Protocol = protocol.V2 }, 0, "1"},
		"for other nodes": {func(r *state.Release) { r.Canary = state.Canary{Percent: 10, After: 1} }, 0,
			"1"},
		"for all canaries": {func(r *state.Release) {
			r.Canary = state.Canary{Percent: 10, After: 1}
			for i := range r.Canary.Last {
				r.Canary.Last[i] = 0xff
			}
		}, 1, "2"},
	} {
		s, next := state.New(), usual
		next.Version = 2
		c.second(&next)
		s.Releases["toy"] = []state.Release{usual, next}
		got := ""
		for _, ref := range newerReleases(s, "n1", map[string]uint64{"toy": c.held}, protocol.V1) {
			got += fmt.Sprint(ref.Version)
		}
		if got != c.want {
			t.Errorf("%s: offered %q, want %q", name, got, c.want)
		}
	}
}
