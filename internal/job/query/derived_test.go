package query

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestQueryNeedsTheSameDerivation(t *testing.T) {
	schema := func(status string) *schemas.Schema {
		return &schemas.Schema{Name: "s", Unit: "order", Label: "status", Columns: []schemas.Column{
			{Name: "status", Kind: schemas.Boolean, OneOf: []string{status}}}}
	}
	p := &Plan{Schema: schema("fraud"), columns: map[string]bool{"status": true}}
	if err := p.Check(schema("fraud")); err != nil {
		t.Error(err)
	}
	if err := p.Check(schema("late")); err == nil || !strings.Contains(err.Error(), "different oneOf") {
		t.Errorf("got %v", err)
	}
}
