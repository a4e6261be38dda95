package client

import (
	"errors"
	"strings"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
)

func TestAFeatureWaitsForAllCoordinators(t *testing.T) {
	shop := newTestRoot(t)
	for agreed, refused := range map[uint32]bool{protocol.V6: true, protocol.V7: false} {
		f := shop.Person(t, []string{shop.serveBy(t, nil, speaking(agreed, agreed))})
		err := f.Require(t.Context(), protocol.JobKeys, "a job update")
		hinted, ok := errors.AsType[*usererr.Hinted](err)
		advised := ok && strings.HasPrefix(hinted.Hint, "finish the upgrade")
		if advised != refused || (err != nil) != refused {
			t.Errorf("protocol %d: %v", agreed, err)
		}
	}
}
