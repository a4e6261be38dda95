package tableimport

import (
	"context"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

type nodeWithoutLog struct{}

func (nodeWithoutLog) SetSchema(_ context.Context, s *schemas.Schema) error {
	if s.LogPredictions || s.ReplaceGroups || s.Columns[0].NoneOf != nil {
		return schemas.ErrUnknownField
	}
	return nil
}

func TestAnOlderNodeGetsADraftWithoutOptionalKeys(t *testing.T) {
	var said strings.Builder
	err := sendSchema(t.Context(), &said, nodeWithoutLog{}, &schemas.Schema{LogPredictions: true,
		ReplaceGroups: true, Label: "s", Columns: []schemas.Column{{Name: "s", NoneOf: []string{"a"}}}})
	if err != nil || !strings.Contains(said.String(), "logPredictions and noneOf and replaceGroups") {
		t.Errorf("%v, %q", err, &said)
	}
}
