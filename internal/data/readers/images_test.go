package readers_test

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func petSchema(shape []int, more ...schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: "pets", Unit: "image", Label: "pet", Image: shape,
		Columns: append(more, schemas.Column{Name: "pet", Kind: schemas.Category,
			Categories: []string{"cat", "dog"}})}
	s.Complete()
	return s
}

// noise returns random pixels, and their PNG as base64.
func noise(shape []int, seed byte) (pixels []byte, text string) {
	size := imagefile.SizeOf(shape)
	pixels = make([]byte, size.Values())
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(pixels)
	return pixels, imagefile.Text(pixels, size)
}

// folderOf writes files to a new directory. Content that starts with "png " is base64-encoded.
func folderOf(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		b, path := []byte(text), filepath.Join(dir, name)
		if coded, is := strings.CutPrefix(text, "png "); is {
			b, _ = base64.StdEncoding.DecodeString(coded)
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func rowsAt(
	path string, s *schemas.Schema, how readers.CSV,
) (rows []schemas.Row, _ validate.Skipped, err error) {
	file, err := how.Open(path, s)
	if err != nil {
		return nil, validate.Skipped{}, err
	}
	defer file.Close()
	skipped, err := readers.Format("").Read(file, "rows", s, how,
		func(_ int, row schemas.Row) error {
			rows = append(rows, row)
			return s.Check(row)
		})
	return rows, skipped, err
}

func TestLargeImagesHaveOneColumnAndNoStatistics(t *testing.T) {
	s, err := schemas.ParseSchema(petSchema([]int{224, 224, 3}).Encode())
	if err != nil || len(s.Encode()) > 300 || s.StatLen() != 1 || s.Features() != 224*224*3 {
		t.Fatalf("%v: %+v", err, s)
	}
	const small = `{"name":"pets","columns":[` +
		`{"name":"p0","kind":"numeric","max":255,"required":true},` +
		`{"name":"pet","kind":"category","categories":["cat","dog"]}],"label":"pet","unit":"image",` +
		`"image":[1,1]}`
	if got := string(petSchema([]int{1, 1}).Encode()); got != small {
		t.Errorf("a small image is now %s", got)
	}
	for say, s := range map[string]*schemas.Schema{
		"expected at most 1048576": petSchema([]int{1024, 1024, 3}),
		"as the last dimension":    petSchema([]int{3, 224, 224}),
		"needs a size":             petSchema(nil, schemas.Column{Name: "photo", Kind: schemas.Image}),
		"cannot be a key": petSchema([]int{9, 9},
			schemas.Column{Name: "photo", Kind: schemas.Image, Key: true}),
		"must have shape": petSchema([]int{9, 9},
			schemas.Column{Name: "x", Kind: schemas.Image, Shape: []int{-1}}),
		"may have only the label": petSchema([]int{9, 9}, schemas.Column{Name: "photo",
			Kind: schemas.Image}, schemas.Column{Name: "wet", Kind: schemas.Boolean}),
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), say) {
			t.Errorf("%v, want %s", err, say)
		}
	}
	row := make(schemas.Row, s.Values())
	for _, x := range []float64{-1, .5, 1 << 48} {
		row[7] = x
		if s.Check(row) == nil {
			t.Errorf("%v counts as pixels", x)
		}
	}
}

// A directory, file paths and base64 values all give the pixels of the files, whether the schema
// has one image column or one column per pixel.
func TestImagesInAllForms(t *testing.T) {
	for _, shape := range [][]int{{5, 7}, {4, 5, 3}, {67, 65}, {41, 43, 3}} {
		cat, catText := noise(shape, 1)
		dog, dogText := noise(shape, 2)
		dir := folderOf(t, map[string]string{
			"cat/1.png": "png " + catText, "dog/old/2, brown.PNG": "png " + dogText,
			"cat/notes.txt": "", "cat/._1.png": "", ".git/3.png": "",
			"paths.csv": "pet;Image\ncat;./cat/1.png\ndog;dog\\old\\2, brown.PNG\n",
			"mixed.jsonl": fmt.Sprintf(`{"image":"cat/1.png","pet":"cat"}`+"\n"+
				`{"pet":"dog","image":%q}`, dogText),
		})
		s, want := petSchema(shape), []float32(nil)
		for _, p := range append(cat, dog...) {
			want = append(want, float32(p)*float32(1./255))
		}
		for _, name := range []string{".", "paths.csv", "mixed.jsonl"} {
			rows, _, err := rowsAt(filepath.Join(dir, name), s, readers.CSV{})
			if err != nil {
				t.Fatalf("%v, %s: %v", shape, name, err)
			}
			stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
			if err != nil {
				t.Fatal(err)
			}
			if x, y := stats.Matrix(rows); !slices.Equal(x, want) || !slices.Equal(y, []float32{0, 1}) {
				t.Errorf("%v, %s: other pixels, or the labels %v", shape, name, y)
			}
		}
	}
}

func TestImagesKeepSixteenBits(t *testing.T) {
	for _, shape := range [][]int{{2, 6}, {2, 2, 3}} {
		size := imagefile.SizeOf(shape)
		samples := []uint16{0, 1, 2, 255, 256, 300, 460, 511, 512, 1000, 1022, 1023}
		deep := imagefile.Text16(samples, size)
		white := imagefile.Text(slices.Repeat([]byte{255}, len(samples)), size)
		dir := folderOf(t, map[string]string{"cat/1.png": "png " + deep, "dog/2.png": "png " + white})
		bits := imagefile.FolderDepth(os.DirFS(dir))
		s := petSchema(shape, schemas.Column{Name: "image", Kind: schemas.Image, Bits: bits})
		rows, skipped, err := rowsAt(dir, s, readers.CSV{})
		if bits != 10 || err != nil || skipped.Warnings != nil {
			t.Fatalf("%d bits, warnings %q, %v", bits, skipped.Warnings, err)
		}
		stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
		if err != nil {
			t.Fatal(err)
		}
		x, _ := stats.Matrix(rows)
		for i, want := range append(samples, slices.Repeat([]uint16{1023}, len(samples))...) {
			if got := uint16(x[i]*1023 + .5); got != want {
				t.Errorf("%v: sample %d is %d, want %d", shape, i, got, want)
			}
		}
		if schemas.ImageText(&s.Columns[0], rows[0][:s.LabelPlace()]) != deep {
			t.Errorf("%v: the stored image differs from its file", shape)
		}

		if _, _, err := rowsAt(dir, petSchema(shape), readers.CSV{}); err == nil ||
			!strings.Contains(err.Error(), "bits: 10") {
			t.Errorf("%v: 8 bits of dark images: %v", shape, err)
		}
		samples[0] = 40_000
		dir = folderOf(t, map[string]string{"cat/1.png": "png " + imagefile.Text16(samples, size),
			"dog/2.png": "png " + deep})
		if _, _, err := rowsAt(dir, s, readers.CSV{}); err == nil ||
			!strings.Contains(err.Error(), "bits: 16") {
			t.Errorf("%v: an image above white: %v", shape, err)
		}
		if rows, _, err := rowsAt(dir, petSchema(shape), readers.CSV{}); err != nil ||
			rows[0][0] != 40_000>>8 {
			t.Errorf("%v: 8 bits of bright images: %v, %v", shape, rows, err)
		}
	}
}

func TestTheLargestImageFitsALine(t *testing.T) {
	s := petSchema([]int{1024, 1024})
	_, text := noise(s.Image, 1)
	file := strings.NewReader("image,pet\n" + text + ",cat\n")
	if _, err := readers.FormatCSV.Check(file, "", s, readers.CSV{}); err != nil {
		t.Error(err)
	}
}

func TestBadImagesAreBadRows(t *testing.T) {
	s := petSchema([]int{70, 70})
	_, text := noise(s.Image, 1)
	dir := folderOf(t, map[string]string{"outside.png": "png " + text, "in/good.png": "png " + text,
		"in/cut.png": "png " + text[:400], "in/phone.heic": "\x00\x00\x00\x18ftypheic"})
	cases := map[string]string{"../outside.png": "within the data file's directory",
		"":                                     "image is missing",
		filepath.ToSlash(dir) + "/in/good.png": "", "cut.png": "PNG is damaged", ".": "not a " +
			"regular file",
		"phone.heic": "is HEIC; expected PNG or JPEG; convert", "absent.png": `"absent.png": `}
	if os.Symlink("../outside.png", filepath.Join(dir, "in/link.png")) == nil {
		cases["link.png"] = "escapes"
	}
	list := filepath.Join(dir, "in/list.csv")
	for path, say := range cases {
		text := "image,pet\ngood.png,cat\n" + path + ",dog\n"
		if err := os.WriteFile(list, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		rows, skipped, err := rowsAt(list, s, readers.CSV{SkipBad: 1})
		if err != nil || len(rows) != 1 || !strings.Contains(skipped.First[0], say) {
			t.Errorf("%s: %d rows, %v, %v; want %s", path, len(rows), skipped, err, say)
		}
	}
	if _, _, err := rowsAt(list, s,
		readers.CSV{Room: &readers.Room{Memory: 1 << 20}}); err == nil ||
		!strings.Contains(err.Error(), "scale it down") {
		t.Errorf("without memory: %v", err)
	}
	if _, _, err := rowsAt(dir, s, readers.CSV{}); err == nil ||
		!strings.Contains(err.Error(), "has no label") {
		t.Errorf("an image beside the subfolders: %v", err)
	}
	t.Chdir(dir) // rows from a stream must not be able to read local files
	stream := strings.NewReader("image,pet\noutside.png,cat\n")
	if _, err := readers.FormatCSV.Check(stream, "", s, readers.CSV{}); err == nil {
		t.Error("a stream has read a file")
	}
}
