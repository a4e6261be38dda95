package schemas

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/imagefile"
)

// A column of kind Image holds all pixels of an image, as imagefile.Pack writes them. So code that
// copies, hashes or compares rows needs to know nothing of images. The column has no statistics.

// imageName is the name of an image in files and requests, unless its column has another.
const imageName = "image"

// ImageInput returns the name under which files and requests give a row's image as PNG or JPEG:
// that of the image column, or "image", which then fills the numeric columns of all pixels. It is
// empty if rows are no images, or no such file can fill them.
func (s *Schema) ImageInput() string {
	if s.Image == nil {
		return ""
	}
	if c := s.imageColumn(); c != nil {
		return c.Name
	}
	if n := imagefile.SizeOf(s.Image).Channels; n != 1 && n != 3 || s.column(imageName) >= 0 ||
		slices.Contains(s.Ignore, imageName) {
		return ""
	}
	return imageName
}

// SetImage decodes a file into a row of a schema that has an ImageInput. Numeric columns get their
// Min for black and their Max for white.
func SetImage(s *Schema, row Row, f *imagefile.File) error {
	pixels, err := f.Decode(imagefile.SizeOf(s.Image))
	if err != nil {
		return err
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		switch {
		case c.Kind == Image:
			imagefile.Pack(pixels, row[:c.values()])
		case c.Name != s.Label && c.Feature():
			row[0], pixels = min(c.Min+float64(pixels[0])*(c.Max-c.Min)/255, c.Max), pixels[1:]
		}
		row = row[c.values():]
	}
	return nil
}

// readImages reads the input ImageInput of a request, and marks the columns that it fills as given.
func (s *Schema) readImages(v *Values, rows []Row, given []bool) error {
	name := s.ImageInput()
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.Feature() {
			if given[i] {
				return fmt.Errorf("input %s: given twice, or beside single pixels", name)
			}
			given[i] = true
		}
	}
	for k := range min(len(rows), v.Len()) {
		f, err := imagefile.OpenText(v.text(k))
		if err == nil {
			err = SetImage(s, rows[k], f)
		}
		if err != nil {
			return fmt.Errorf("row %d: input %s: %w", k+1, name, err)
		}
	}
	return nil
}

// errImage is the error for a value of an image column that reaches the readers of other columns.
var errImage = errors.New("the image is missing; want a PNG or JPEG file, or its base64")

// checkPixels returns an error unless the values are packed pixels.
func (c *Column) checkPixels(values []float64) error {
	left := pixelsOf(c.Shape)
	for _, x := range values {
		limit := float64(uint64(1) << (8 * min(left, imagefile.Packed)))
		if math.Signbit(x) || !(x < limit) || x != math.Trunc(x) {
			return errors.New("its values are not the pixels of an image")
		}
		left -= imagefile.Packed
	}
	return nil
}

// imageFeatures writes the pixels of each row as shares of 255, with the bits that numeric columns
// would give. The arguments are those of columnStats.features.
func (c *Column) imageFeatures(rows []Row, from int, x []float32, width int) {
	for k, row := range rows {
		imagefile.Unpack(row[from:from+c.values()], x[k*width:][:pixelsOf(c.Shape)], 1./255)
	}
}
