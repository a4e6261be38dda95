package model

import (
	"testing"

	"choir.example/internal/data/schemas"
)

func TestTheUsualNetworkForLargeImagesIsSmall(t *testing.T) {
	for _, shape := range [][]int{{224, 224, 3}, {512, 512, 3}, {1024, 1024}, {2, 4000}} {
		s := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: shape,
			Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
		s.Complete()
		a := DefaultArchitecture(s)
		spec, err := a.Spec(s.Input(), 1)
		if err != nil {
			t.Fatal(err)
		}
		if n, _ := spec.Compile(); n.Size() > 300_000 {
			t.Errorf("%v: %d parameters", shape, n.Size())
		}
	}
}
