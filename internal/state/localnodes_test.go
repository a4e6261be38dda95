package state

import (
	"maps"
	"slices"
	"testing"

	"choir.example/privacy/audit"
)

func TestLocalNodesCountAsUnmaskedReportersOnlyBesideOthers(t *testing.T) {
	s := &State{Local: []string{"a", "b"},
		Nodes: map[string]Node{"a": {Revoked: true}, "a-2": {}, "b": {}, "gone": {Revoked: true}}}
	s.Ledger.Successions = []audit.Succession{{From: "a", Node: "a-2"}}
	j := &Job{Table: "orders"}
	if got := s.PlainReporters(j); len(got) > 0 {
		t.Errorf("all nodes are local or have moved, but %v count as unmasked", got)
	}
	s.Nodes["outside"] = Node{}
	got := slices.Sorted(maps.Keys(s.PlainReporters(j)))
	if want := []string{"a", "a-2", "b"}; !slices.Equal(got, want) {
		t.Errorf("beside an outside node, %v count as unmasked, want %v", got, want)
	}
}
