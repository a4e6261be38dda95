package rounds

import (
	"strings"
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOnlyNewUnmaskedReportsNeedConfirmation(t *testing.T) {
	s := &state.State{
		Nodes: map[string]state.Node{"a": {Labels: map[string]string{"land": "north"}}, "b": {}, "c": {}},
		Tables: map[string]state.TableReports{
			"masked": {Sets: [][]string{{"a", "b", "c"}}},
			"copied": {Copies: map[string][][]string{"other": {{"a", "b", "c"}}}, Plain: []string{"a"}},
			"plain":  {Sets: [][]string{{"a", "b", "c"}}, Plain: []string{"a", "b", "c"}}}}
	plain := &choirv1.JobSpec{Rounds: 1}
	north := &choirv1.JobSpec{Rounds: 1,
		Where: []*choirv1.LabelMatch{{Label: "land", Values: []string{"north"}}}}
	masked := &choirv1.JobSpec{Rounds: 1, Algorithm: []byte(`{"privacy":{"updates":"masked"}}`)}
	for name, c := range map[string]struct {
		table         string
		spec, running *choirv1.JobSpec
		exposed       string
	}{
		"a new job":                  {"masked", plain, nil, "a, b"},
		"a copy of the table":        {"copied", plain, nil, "far, b"},
		"a wider job":                {"masked", plain, north, "far, b"},
		"a push that nodes evaluate": {"masked", &choirv1.JobSpec{}, nil, "a, b"},
		"a push with public rows":    {"masked", &choirv1.JobSpec{Validation: make([]byte, 32)}, nil, ""},
		"an update of other keys":    {"masked", plain, plain, ""},
		"a masked job":               {"masked", masked, nil, ""},
		"earlier plain reporters":    {"plain", plain, nil, ""},
		"another table":              {"new", plain, nil, ""},
	} {
		err := CheckUnmasking(s, c.table, c.spec, c.running)
		if (err != nil) != (c.exposed != "") || err != nil && !strings.Contains(err.Error(), c.exposed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
