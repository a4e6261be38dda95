package state

import (
	"testing"

	"choir.example/internal/protocol"
	"choir.example/model/data"
)

func TestOnlyLargeImagesNeedProtocol3(t *testing.T) {
	for width, want := range map[int]uint32{63: protocol.V2, 66: protocol.V3} {
		s := &data.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{65, width},
			Columns: []data.Column{{Name: "cat", Kind: data.Boolean}}}
		s.Complete()
		if SchemaNeeds(s.Encode()) != want {
			t.Errorf("%v does not need protocol %d", s.Image, want)
		}
	}
}
