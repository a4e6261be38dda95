package state

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
)

func TestOnlyLargeImagesNeedProtocol3(t *testing.T) {
	for width, want := range map[int]uint32{63: protocol.V2, 66: protocol.V3} {
		s := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{65, width},
			Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
		s.Complete()
		if SchemaNeeds(s.Encode()) != want {
			t.Errorf("%v does not need protocol %d", s.Image, want)
		}
	}
}
