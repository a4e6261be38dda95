package tableimport

import (
	"context"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/schemas"
)

type nodeWithoutLog struct{ localnode.Data }

func (nodeWithoutLog) SetSchema(_ context.Context, s *schemas.Schema) error {
	if s.LogPredictions {
		return schemas.ErrUnknownField
	}
	return nil
}

func TestAnOlderNodeGetsADraftWithoutTheLog(t *testing.T) {
	var said strings.Builder
	err := sendSchema(t.Context(), &said, nodeWithoutLog{}, &schemas.Schema{LogPredictions: true})
	if err != nil || !strings.Contains(said.String(), "too old") {
		t.Errorf("%v, %q", err, &said)
	}
}
