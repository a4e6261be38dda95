package schemas

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/textvalue"
)

func replySchema() *Schema {
	s := &Schema{Name: "replies", Unit: "row", Label: "reply", Columns: []Column{
		{Name: "reply", Kind: Text, Keep: true}, {Name: "question", Kind: Text, Keep: true}}}
	s.Complete()
	return s
}

func TestTextLabelTravelsWithTheFeatures(t *testing.T) {
	s, err := replySchema().WithInputs(textvalue.Inputs)
	if err != nil {
		t.Fatal(err)
	}
	unlabelled := make(Row, s.Values())
	row, err := s.WithLabel(unlabelled, "abcd")
	if err != nil {
		t.Fatal(err)
	}
	stats, err := NewStatistics(s, Collect(s, []Row{row}))
	if err != nil {
		t.Fatal(err)
	}
	x, y := stats.Matrix([]Row{row})
	if len(x) != 2*textvalue.Features || y[0] != 0 ||
		!slices.Equal(x[:3], []float32{4, 'a' + 'b'<<8 + 'c'<<16, 'd'}) {
		t.Errorf("%d features begin with %v; label %v", len(x), x[:3], y)
	}
	if s.Check(unlabelled) == nil || CheckInputs(s, unlabelled) != nil {
		t.Errorf("a row without its label: %v; as inputs: %v", s.Check(unlabelled),
			CheckInputs(s, unlabelled))
	}
}

func TestTextLabelSettings(t *testing.T) {
	for want, change := range map[string]func(*Schema){
		"needs keep: true": func(s *Schema) { s.Columns[0].Keep = false },
		"no encoder":       func(s *Schema) { s.Columns[0].Encoder = "some" },
		"labelDelay":       func(s *Schema) { s.LabelDelay = "3d" },
		"pending":          func(s *Schema) { s.Columns[0].Pending = []string{"later"} },
		"logPredictions":   func(s *Schema) { s.LogPredictions = true },
	} {
		s := replySchema()
		change(s)
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
