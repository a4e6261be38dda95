package jobfile

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// An image set is stored losslessly if it fits, otherwise as JPEG. If it still does not fit, the
// error reports how many images would.
func TestImageSetsFitTheirRoom(t *testing.T) {
	s := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{80, 80},
		Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
	s.Complete()
	pixels, rng := make([]byte, 80*80), rand.New(rand.NewPCG(1, 2))
	text := "image,cat\n"
	for range 10 {
		for i := range pixels {
			pixels[i] = byte(i/80 + i%80 + rng.IntN(8))
		}
		text += imagefile.Text(pixels, imagefile.SizeOf(s.Image)) + ",yes\n"
	}
	path := filepath.Join(t.TempDir(), "pets.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for limit, off := range map[int]int{100_000: 0, 20_000: 12} {
		set, err := readSet(path, s, "", readers.CSV{}, limit)
		if err != nil || len(set) > limit {
			t.Fatalf("room %d: %d bytes, %v", limit, len(set), err)
		}
		last, rows := make([]byte, len(pixels)), 0
		err = readers.ReadCSV(bytes.NewReader(set), "set", s, func(_ int, row schemas.Row) error {
			imagefile.Unpack(row[:len(row)-1], last, 1)
			rows++
			return nil
		})
		for i, p := range pixels {
			if d := int(p) - int(last[i]); err != nil || rows != 10 || max(d, -d) > off {
				t.Fatalf("room %d: %d rows, pixel %d is off by %d: %v", limit, rows, i, d, err)
			}
		}
	}
	if _, err := readSet(path, s, "", readers.CSV{}, 2000); err == nil ||
		!strings.Contains(err.Error(), "of its 10 images would fit") {
		t.Errorf("too little room: %v", err)
	}
	if _, err := (&lineLimitWriter{maxLines: 9}).Write([]byte(text)); err == nil {
		t.Error("10 rows count as 9")
	}
}

// Random pixels do not compress, so these images exceed the size of a push's first message.
func TestAPushKeepsThePixelsOfManyImages(t *testing.T) {
	tier.Long.Require(t)
	s := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{224, 224, 3},
		Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
	s.Complete()
	pixels, text := make([]byte, 224*224*3), []byte("image,cat\n")
	_, _ = rand.NewChaCha8([32]byte{}).Read(pixels)
	line := imagefile.Text(pixels, imagefile.SizeOf(s.Image)) + ",yes\n"
	text = append(text, strings.Repeat(line, 22)...)
	path := filepath.Join(t.TempDir(), "pets.csv")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	p := &Pushed{Model: &model.Model{Schema: s}}
	set, err := readSet(path, s, "", readers.CSV{}, p.maxSetBytes())
	rows, got := rowsOfSet(s, set), make([]byte, len(pixels))
	if err != nil || len(rows) != 22 || len(set) <= maxSetBytes(nil) {
		t.Fatalf("%d rows in %d bytes, %v", len(rows), len(set), err)
	}
	imagefile.Unpack(rows[21][:len(rows[21])-1], got, 1)
	if !bytes.Equal(got, pixels) {
		t.Error("the pixels differ")
	}
}

func TestDeepImagesAreNeverStoredAsJPEG(t *testing.T) {
	s := &schemas.Schema{Name: "scans", Unit: "image", Label: "cat", Image: []int{80, 80},
		Columns: []schemas.Column{{Name: "image", Kind: "image", Bits: 10},
			{Name: "cat", Kind: schemas.Boolean}}}
	s.Complete()
	pixels := make([]byte, 80*80)
	rng := rand.New(rand.NewPCG(1, 2))
	text := "image,cat\n"
	for range 10 {
		for i := range pixels {
			pixels[i] = byte(i/80 + i%80 + rng.IntN(8))
		}
		text += imagefile.Text(pixels, imagefile.SizeOf(s.Image)) + ",yes\n"
	}
	path := filepath.Join(t.TempDir(), "scans.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readSet(path, s, "", readers.CSV{}, 20_000); err == nil ||
		!strings.Contains(err.Error(), "of its 10 images would fit") {
		t.Errorf("room for JPEG only: %v", err)
	}
}
