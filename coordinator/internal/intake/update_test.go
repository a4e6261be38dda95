package intake

import (
	"bytes"
	"io"
	"testing"

	"choir.example/fedavg"
)

// However many updates are waiting, only small ones stay in memory, and only within the memory
// budget.
func TestPayloadsInMemoryAreBounded(t *testing.T) {
	budget := &plaintextBudget{limit: 80}
	verify := func(size int) *Update {
		u, payload := &Update{budget: budget}, bytes.Repeat([]byte{7}, size)
		_, _ = u.cachingReader(func(r io.Reader, _ int64) (*fedavg.Payload, error) {
			if got, _ := io.ReadAll(r); !bytes.Equal(got, payload) {
				t.Errorf("read %v", got)
			}
			return nil, nil
		})(bytes.NewReader(payload), int64(size))
		return u
	}
	if verify(11).Plain != nil {
		t.Error("a large payload is kept")
	}
	first, kept := verify(10), 10
	for range 1000 {
		kept += len(verify(10).Plain)
	}
	first.DropPlaintext()
	if kept != 80 || verify(10).Plain == nil {
		t.Errorf("%d bytes are kept, or their room is not given back", kept)
	}
}
