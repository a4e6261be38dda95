package internal_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"choir.example/internal/usererr"
)

func TestOf(t *testing.T) {
	kind := errors.New("late")
	err := fmt.Errorf("train: %w", usererr.WithKind(fmt.Errorf("read: %w", io.EOF), kind))
	if !errors.Is(err, kind) || !errors.Is(err, io.EOF) || err.Error() != "train: read: EOF" {
		t.Errorf("%v is late: %v, is EOF: %v", err, errors.Is(err, kind), errors.Is(err, io.EOF))
	}
}
