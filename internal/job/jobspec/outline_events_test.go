package jobspec

import (
	"bytes"
	"testing"

	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// Coordinators check the evaluations of a job with a large catalogue against its outline.
func TestOutlineKeepsTheRolesOfAnEventLog(t *testing.T) {
	s := &schemas.Schema{Name: "events", Unit: "row", Label: "item", Baskets: true,
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "visit", Session: true},
			{Name: "item", Kind: schemas.ID, Categories: []string{"tea", "mug"}},
			{Name: "history", Kind: schemas.Sequence, Length: 20, Max: 2, Of: "item", By: "visit"},
		}}
	s.Complete()
	spec := &choirv1.JobSpec{Schema: s.Encode()}
	if err := Outline(spec); err != nil || !bytes.Contains(spec.Schema, []byte(`"session":true`)) {
		t.Errorf("got %s, %v", spec.Schema, err)
	}
}
