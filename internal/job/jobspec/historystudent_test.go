package jobspec

import (
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

func TestStudentWithHistoryNeedsRealRows(t *testing.T) {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "y", LabelDelay: "5d",
		History: &schemas.History{By: []string{"who"}},
		Columns: []schemas.Column{{Name: "who", Owner: true}, {Name: "at", Kind: schemas.Time},
			{Name: "y", Kind: schemas.Boolean}}}
	s.Complete()
	private := []byte(`{"privacy": {"protect": "example"}}`)
	for spec, want := range map[*choirv1.JobSpec]bool{
		{Name: "plain"}:                       true,
		{Name: "private", Algorithm: private}: false,
		{Name: "validated", Algorithm: private, Validation: []byte{1}}: true,
	} {
		spec.Schema = s.WithoutKeys().Encode()
		if got := Variants(spec); slices.Contains(got, model.VariantStudent) != want {
			t.Errorf("the %s job has the variants %v", spec.Name, got)
		}
	}
}
