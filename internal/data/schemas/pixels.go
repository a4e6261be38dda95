package schemas

import (
	"fmt"
	"slices"
	"strconv"
)

// Rows can be images, whose shape is in Schema.Image. Apart from the label, such a schema has
// either one column of kind Image or one numeric column per pixel, in row-major order. Pixels are
// scaled to [0, 1] rather than standardised. A pixel that is rarely set has a standard deviation
// near zero, and dividing by it would produce extreme values.

// MaxPixels is the maximum number of pixel columns in a schema that has one column per pixel. It is
// also the maximum height and width of any image.
const MaxPixels = 4095

// maxImageValues is the maximum product of an image's height, width and channels.
const maxImageValues = 1 << 20

// Input returns the shape of a row's features: the height, width and channels for an image, or
// otherwise the number of features.
func (s *Schema) Input() []int {
	switch len(s.Image) {
	case 0:
		return []int{s.Features()}
	case 2:
		return append(slices.Clone(s.Image), 1)
	}
	return s.Image
}

// completeImage adds the pixel columns to an image schema that has no feature columns yet. The new
// columns are named p0, p1 and so on, and have the range 0 to 255. If that would take more than
// MaxPixels columns, it adds a single column of kind Image instead.
func (s *Schema) completeImage() {
	if len(s.Image) == 0 {
		return
	}
	valid := s.checkImageShape() == nil
	if s.ownColumns() == 1 && (!valid || pixelsOf(s.Image) > MaxPixels) {
		s.Columns = slices.Insert(s.Columns, 0, Column{Name: imageName, Kind: Image})
	}
	if c := s.imageColumn(); c != nil && c.Shape == nil {
		c.Shape, c.Required = slices.Clone(s.Image), true
	}
	if s.ownColumns() != 1 {
		return
	}
	others := s.Columns
	s.Columns = nil
	for k := range pixelsOf(s.Image) {
		s.Columns = append(s.Columns,
			Column{Name: "p" + strconv.Itoa(k), Kind: Numeric, Max: 255, Required: true})
	}
	s.Columns = append(s.Columns, others...)
}

// imageColumn returns the first column of kind Image, or nil.
func (s *Schema) imageColumn() *Column {
	for i := range s.Columns {
		if s.Columns[i].Kind == Image {
			return &s.Columns[i]
		}
	}
	return nil
}

// ownColumns returns the number of columns, excluding owner, quantity and cancelled columns and
// columns of kind Key.
func (s *Schema) ownColumns() (n int) {
	for i := range s.Columns {
		if c := &s.Columns[i]; !c.isIdentifier() && !c.describesAction() {
			n++
		}
	}
	return n
}

func pixelsOf(shape []int) int {
	n := 1
	for _, side := range shape {
		n *= side
	}
	return n
}

func (s *Schema) checkImageShape() error {
	if n := len(s.Image); n != 2 && n != 3 {
		return fmt.Errorf("image is %v; expected [height, width] or [height, width, channels]", s.Image)
	}
	for _, side := range s.Image {
		if side < 1 || side > MaxPixels {
			return fmt.Errorf("image is %v; each dimension must be between 1 and %d", s.Image, MaxPixels)
		}
	}
	if n := int64(pixelsOf(s.Image[:2])) * int64(pixelsOf(s.Image[2:])); n > maxImageValues {
		return fmt.Errorf("image %v has %d values; expected at most %d", s.Image, n, maxImageValues)
	}
	return nil
}

// checkImage validates an image schema: the shape must be valid, and every feature column must hold
// pixels.
func (s *Schema) checkImage() error {
	c := s.imageColumn()
	switch {
	case s.Image == nil && c == nil:
		return nil
	case s.Image == nil:
		return fmt.Errorf("image column %s needs a size; add a top-level setting such as image: "+
			"[224, 224, 3]",
			c.Name)
	}
	if err := s.checkImageShape(); err != nil {
		return err
	}
	if c != nil {
		return s.checkImageColumn(c)
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name != s.Label && !c.isIdentifier() && (c.Kind != Numeric || c.LongTail) {
			return fmt.Errorf("column %s cannot be a pixel; in a schema that sets image, each input "+
				"column is a pixel, so it must be numeric and must not set longTail",
				c.Name)
		}
	}
	if got, want := s.ownColumns()-1, pixelsOf(s.Image); got != want {
		return fmt.Errorf("the schema has %d pixel columns; expected %d, one per pixel and channel of "+
			"the image", got, want)
	}
	return nil
}

func (s *Schema) checkImageColumn(c *Column) error {
	switch channels := pixelsOf(s.Image[2:]); {
	case s.ownColumns() != 2:
		return fmt.Errorf("apart from image column %s, the schema may have only the label, key and "+
			"owner columns; list other columns under ignore", c.Name)
	case !slices.Equal(c.Shape, s.Image) || !c.Required:
		return fmt.Errorf("column %s must have shape %v and required: true; omit both settings to use "+
			"these defaults",
			c.Name, s.Image)
	case c.Bits != 0 && (c.Bits < 9 || c.Bits > 16):
		return fmt.Errorf("column %s: bits is %d; expected 9 to 16, or no such key for 8", c.Name, c.Bits)
	case c.imageBytes() > maxImageValues:
		return fmt.Errorf("image %v has %d values; with bits, expected at most %d", s.Image,
			pixelsOf(s.Image), maxImageValues/2)
	case channels != 1 && channels != 3:
		return fmt.Errorf("image %v has %d channels; expected 1 or 3 channels, as the last dimension",
			s.Image, channels)
	}
	return nil
}
