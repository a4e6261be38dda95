package rounds

import (
	"slices"
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestOnlyHiddenNodesWithoutASetAreCandidatesForANewOne(t *testing.T) {
	spec, err := proto.Marshal(&choirv1.JobSpec{
		Algorithm: []byte(`{"privacy": {"updates": "masked", "hide_among": 2}}`)})
	if err != nil {
		t.Fatal(err)
	}
	j := &state.Job{Spec: spec, Table: "orders", Fixed: [][]string{{"a", "b", "c"}}}
	s := &state.State{Local: []string{"local"},
		Nodes:  map[string]state.Node{"a": {}, "b": {}, "c": {}, "local": {}, "old": {}, "new": {}},
		Tables: map[string]state.TableReports{"orders": {Plain: []string{"old"}}}}
	if got := SetCandidates(s, j); !slices.Equal(got, []string{"new"}) {
		t.Errorf("the candidates are %v", got)
	}
}
