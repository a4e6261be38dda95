package store

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

func imageSchema(side int, more ...schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{side, side, 3},
		Columns: append(more, schemas.Column{Name: "cat", Kind: schemas.Boolean})}
	s.Complete()
	return s
}

// Images take one byte per value, and survive schema growth and a backup.
func TestImagesAreStoredAsBytes(t *testing.T) {
	for _, side := range []int{41, 224} { // several rows per block, and one row per block
		schema, s := imageSchema(side), openTestStore(t, t.TempDir())
		must(t, s.SetSchema(schema))
		size, text := imagefile.SizeOf(schema.Image), strings.Builder{}
		text.WriteString("image,cat\n")
		var want []schemas.Row
		for i := range 3 {
			pixels, row := make([]byte, size.Values()), make(schemas.Row, schema.Values()-1)
			_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(pixels)
			imagefile.Pack(pixels, row)
			want = append(want, append(row, 1))
			text.WriteString(imagefile.Text(pixels, size) + ",yes\n")
		}
		importCSV(t, s, Train, text.String())
		stored := 0
		for _, b := range s.db().State().Blocks {
			stored += sealedSize(t, s, b)
		}
		if stored > 3*(size.Values()+150) {
			t.Errorf("3 images of %d values take %d bytes", size.Values(), stored)
		}
		must(t, s.SetSchema(imageSchema(side, schemas.Column{Name: "file", Key: true})))
		lock, unlock := nodetest.LockPair(t)
		file, to := backup(t, s, lock), openTestStore(t, t.TempDir())
		_, err := to.Restore(t.Context(), bytes.NewReader(file), unlock, int64(len(file)), nil)
		must(t, err)
		for _, s := range []*Store{s, to} {
			got, err := s.Rows(Train)
			begins := func(a, b schemas.Row) bool { return slices.Equal(a[:len(b)], b) }
			if !slices.EqualFunc(got, want, begins) {
				t.Errorf("side %d: other rows came back: %v", side, err)
			}
		}
	}
}
