package schemas

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/imagefile"
)

// A column of kind Image holds all pixels of an image, packed by imagefile.Pack. Code that copies,
// hashes or compares rows therefore needs no special case for images. The column has no statistics.

// imageName is the default name of the image input in files and requests.
const imageName = "image"

// ImageInput returns the name of the input through which files and requests supply a row's image as
// PNG or JPEG. This is the name of the image column, or "image" if the schema has a numeric column
// per pixel. It returns "" if the rows are not images or cannot be filled from an image file.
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

// SetImage decodes an image file into a row. The schema must have an ImageInput. In numeric pixel
// columns, black becomes the column's Min and white its Max.
func SetImage(s *Schema, row Row, f *imagefile.File) error {
	pixels, err := s.decodeImage(f)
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

func (s *Schema) decodeImage(f *imagefile.File) ([]byte, error) {
	if bits := ImageBits(s); bits > 8 {
		return f.DecodeDeep(imagefile.SizeOf(s.Image), bits)
	}
	return f.Decode(imagefile.SizeOf(s.Image))
}

// ImageBits returns the number of bits per sample that a schema keeps of an image file.
func ImageBits(s *Schema) int {
	if c := s.imageColumn(); c != nil && c.Bits != 0 {
		return c.Bits
	}
	return 8
}

// imageBytes returns the size of an image column's pixels before they are packed.
func (c *Column) imageBytes() int {
	if c.Bits != 0 {
		return 2 * pixelsOf(c.Shape)
	}
	return pixelsOf(c.Shape)
}

// ImageText returns the values of an image column as a base64 PNG file, which reads back exactly.
func ImageText(c *Column, values []float64) string {
	size := imagefile.SizeOf(c.Shape)
	if c.Bits == 0 {
		return imagefile.PackedText(values, size)
	}
	samples := make([]uint16, size.Values())
	imagefile.UnpackDeep(values, samples, 1)
	return imagefile.Text16(samples, size)
}

// readImages decodes the images of a prediction request into rows. For each column i that the
// images fill, it sets given[i] to true.
func (s *Schema) readImages(v *Values, rows []Row, given []bool) error {
	name := s.ImageInput()
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.Feature() {
			if given[i] {
				return fmt.Errorf("input %s: the image is given twice, or together with individual pixel "+
					"columns; give it only once", name)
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

// errImage is returned when the value of an image column is read as an ordinary field instead of
// being decoded as an image.
var errImage = errors.New("the image is missing; expected a PNG or JPEG file, or its base64 " +
	"encoding")

// checkPixels returns an error if the values are not valid packed pixels.
func (c *Column) checkPixels(values []float64) error {
	left := c.imageBytes()
	var unused uint64 // the bits above white in each of a value's three samples
	if c.Bits != 0 {
		unused = uint64(0xffff-imagefile.White(c.Bits)) * 0x0001_0001_0001
	}
	for _, x := range values {
		limit := float64(uint64(1) << (8 * min(left, imagefile.Packed)))
		if math.Signbit(x) || !(x < limit) || x != math.Trunc(x) || uint64(x)&unused != 0 {
			return errors.New("the values are not valid image pixels")
		}
		left -= imagefile.Packed
	}
	return nil
}

// imageFeatures unpacks each row's image and scales its pixels to [0, 1]. The image of row k is
// read from rows[k][from:] and written to x[k*width:]. The result is bit-identical to that for an
// image stored as one numeric column per pixel.
func (c *Column) imageFeatures(rows []Row, from int, x []float32, width int) {
	for k, row := range rows {
		values := row[from : from+c.values()]
		into := x[k*width:][:pixelsOf(c.Shape)]
		if c.Bits == 0 {
			imagefile.Unpack(values, into, 1./255)
		} else {
			imagefile.UnpackDeep(values, into, 1/float32(imagefile.White(c.Bits)))
		}
	}
}
