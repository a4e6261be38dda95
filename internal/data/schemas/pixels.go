package schemas

import (
	"fmt"
	"slices"
	"strconv"
)

// Rows can be images. Schema.Image then has their shape. Beside the label there is either one
// column of kind Image, or a numeric column for each pixel, row by row. A model sees pixels as
// shares of their range, not standardised: a pixel that is hardly ever set would get huge values.

// MaxPixels is the largest number of numeric columns for pixels, and the longest side of an image.
const MaxPixels = 4095

// maxImageValues is the largest product of height, width and channels.
const maxImageValues = 1 << 20

// Input returns the shape of a row's features: height, width and channels of an image, or their
// number.
func (s *Schema) Input() []int {
	switch len(s.Image) {
	case 0:
		return []int{s.Features()}
	case 2:
		return append(slices.Clone(s.Image), 1)
	}
	return s.Image
}

// completeImage adds the pixels if only the label is there, beside keys and owners: the columns p0,
// p1 and so on from 0 to 255, or an image column if these would be too many.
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

// ownColumns counts the columns without those that are only keys or owners.
func (s *Schema) ownColumns() (n int) {
	for i := range s.Columns {
		if !s.Columns[i].isIdentifier() {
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
		return fmt.Errorf("image %v, want height and width, and channels if there are several", s.Image)
	}
	for _, side := range s.Image {
		if side < 1 || side > MaxPixels {
			return fmt.Errorf("image %v, want sides from 1 to %d", s.Image, MaxPixels)
		}
	}
	if n := int64(pixelsOf(s.Image[:2])) * int64(pixelsOf(s.Image[2:])); n > maxImageValues {
		return fmt.Errorf("image %v has %d values, want at most %d", s.Image, n, maxImageValues)
	}
	return nil
}

// checkImage returns an error unless every column but the label is a pixel.
func (s *Schema) checkImage() error {
	c := s.imageColumn()
	switch {
	case s.Image == nil && c == nil:
		return nil
	case s.Image == nil:
		return fmt.Errorf("column %s needs its size beside the columns, such as image: [224, 224, 3]",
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
			return fmt.Errorf("column %s is no pixel; with image, all columns but the label are numeric",
				c.Name)
		}
	}
	if got, want := s.ownColumns()-1, pixelsOf(s.Image); got != want {
		return fmt.Errorf("%d columns beside the label for an image of %d values", got, want)
	}
	return nil
}

func (s *Schema) checkImageColumn(c *Column) error {
	switch channels := pixelsOf(s.Image[2:]); {
	case s.ownColumns() != 2:
		return fmt.Errorf("beside image column %s, want only the label, keys and owners; "+
			"list other columns under ignore", c.Name)
	case !slices.Equal(c.Shape, s.Image) || !c.Required:
		return fmt.Errorf("column %s needs shape %v and required; leave out both to get them",
			c.Name, s.Image)
	case channels != 1 && channels != 3:
		return fmt.Errorf("image %v has %d channels, want 1 or 3, and the channels last",
			s.Image, channels)
	}
	return nil
}
