package inference

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Clients of a running node can check for the same errors as callers that open its store.
func TestErrorsCrossTheSocket(t *testing.T) {
	for _, r := range namedErrors {
		b, err := json.Marshal(newErrorReply(fmt.Errorf("n1: %w", r.err)))
		if err != nil {
			t.Fatal(err)
		}
		var errReply ErrorReply
		if err := json.Unmarshal(b, &errReply); err != nil {
			t.Fatal(err)
		}
		if err := errReply.Err(); !errors.Is(err, r.err) || err.Error() != "n1: "+r.err.Error() {
			t.Errorf("%s: %v", b, err)
		}
	}
	comma := usererr.WithKind(&validate.BadRow{Err: fmt.Errorf("a.csv:2: %w",
		validate.ErrDecimalComma)},
		store.ErrNotImported)
	if r := newErrorReply(comma).Reason; r != "DECIMAL_COMMA" {
		// The specific reason must take precedence over ErrNotImported.
		t.Errorf("reason %q", r)
	}
	if b, err := json.Marshal(newErrorReply(errors.New("the backup is for another key"))); err != nil ||
		string(b) != `{"error":"the backup is for another key"}` {
		t.Errorf("%s, %v", b, err)
	}
	if err := (ErrorReply{Error: "later",
		Reason: "OF_A_LATER_VERSION"}).Err(); err.Error() != "later" ||
		errors.Is(err, seal.ErrRecipient) {
		t.Error(err)
	}
}

func TestCommandsGetTheHintOfAnError(t *testing.T) {
	err := fmt.Errorf("n1: %w", usererr.WithHint(store.ErrNoTable, "create it"))
	got, ok := errors.AsType[*usererr.Hinted](NewCommandErrorReply(err).Err())
	if !ok || got.Hint != "create it" || !errors.Is(got, store.ErrNoTable) {
		t.Errorf("%v, %v", got, ok)
	}
}
