package errkind

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestOf(t *testing.T) {
	kind := errors.New("late")
	err := fmt.Errorf("train: %w", Of(fmt.Errorf("read: %w", io.EOF), kind))
	if !errors.Is(err, kind) || !errors.Is(err, io.EOF) || err.Error() != "train: read: EOF" {
		t.Errorf("%v is late: %v, is EOF: %v", err, errors.Is(err, kind), errors.Is(err, io.EOF))
	}
}
