package tableimport

import (
	"context"
	"errors"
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
		ReplaceGroups: true, Label: "s",
		Columns: []schemas.Column{{Name: "s", NoneOf: []string{"a"}}}},
		false)
	if err != nil || !strings.Contains(said.String(), "logPredictions and noneOf and replaceGroups") {
		t.Errorf("%v, %q", err, &said)
	}
}

type nodeOfVersion6 struct{}

func (nodeOfVersion6) SetSchema(_ context.Context, s *schemas.Schema) error {
	if s.LogPredictions && !s.Keyed() {
		return errors.New("logPredictions requires a key")
	}
	return nil
}

func TestANodeOfVersion6GetsNoLogWithoutAKey(t *testing.T) {
	for _, logs := range []bool{false, true} {
		var said strings.Builder
		s := &schemas.Schema{LogPredictions: true, Label: "y",
			Columns: []schemas.Column{{Name: "y"}, {Name: "at", Kind: schemas.Time}}}
		err := sendSchema(t.Context(), &said, nodeOfVersion6{}, s, logs)
		// An error must never cost a table the log that it has.
		if (err != nil) != logs || s.LogPredictions != logs ||
			strings.Contains(said.String(), "too old") == logs {
			t.Errorf("logs %v: %v, %q", logs, err, &said)
		}
	}
}
