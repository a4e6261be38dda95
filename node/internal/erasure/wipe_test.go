package erasure

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"testing"

	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

func TestWipeBeginsOnceAndIsConfirmedAfterReopening(t *testing.T) {
	dir, begun, signed := t.TempDir(), 0, ""
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		failure error
		begun   int
		signed  string
	}{{errors.New("disk full"), 1, ""}, {nil, 2, ""}, {nil, 2, "done:none"}, {nil, 2, "done:none"}} {
		signed = ""
		q := &Queue{Confirm: func(_ uint64, outcome, gaps string, _ ...string) error {
			signed = outcome + ":" + gaps
			return nil
		}}
		err := errors.Join(q.Open(dir, box), q.Wipe(t.Context(), &audit.Order{Number: 1}, false,
			func() error {
				begun++
				return step.failure
			}))
		if !errors.Is(err, step.failure) || begun != step.begun || signed != step.signed {
			t.Errorf("start %d: %v, begun %d times, signed %q", i, err, begun, signed)
		}
	}
}
