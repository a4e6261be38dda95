package examples

import (
	"errors"
	"strings"
	"testing"

	"choir.example/node/internal/refusal"
)

// With 64 MiB of memory, models may use 22 MiB.
func TestAnEncoderCountsAsAServedModel(t *testing.T) {
	p := NewPool(Budget{Memory: 64 * mib, Explicit: true})
	p.Serve("m", 10*mib)
	why, refused := errors.AsType[*refusal.Error](p.ReserveEncoder("a", 13*mib))
	if !refused ||
		!strings.HasSuffix(why.Public.String(), "it needs about 66MiB, but the node has 64MiB") {
		t.Errorf("an encoder without room: %+v", why)
	}
	if p.ReserveEncoder("a", 12*mib) != nil || p.CheckModel(mib, 0) == nil {
		t.Error("an encoder that just fits must leave no room for a job")
	}
	if p.ReserveEncoder("a", 0) != nil || p.CheckModel(mib, 0) != nil {
		t.Error("its memory is not free again")
	}
}
