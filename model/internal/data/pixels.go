package data

import (
	"fmt"
	"slices"
	"strconv"
)

// Rows can be images. Schema.Image then has their shape, and every column but the label is a pixel,
// row by row. A model sees pixels as shares of their range, not standardised: a pixel that is
// hardly ever set would get huge values.

// MaxPixels is the largest number of columns beside the label.
const MaxPixels = 4095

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

// completeImage adds the columns of the pixels, p0, p1 and so on from 0 to 255, if only the label
// is there, beside keys and owners.
func (s *Schema) completeImage() {
	if len(s.Image) == 0 || s.ownColumns() != 1 || s.checkImageShape() != nil {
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

// ownColumns counts the columns without those that are only keys or owners.
func (s *Schema) ownColumns() (n int) {
	for i := range s.Columns {
		if !s.Columns[i].beside() {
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
	if n := pixelsOf(s.Image); n > MaxPixels {
		return fmt.Errorf("image %v has %d values, want at most %d", s.Image, n, MaxPixels)
	}
	return nil
}

// checkImage returns an error unless every column but the label is a pixel.
func (s *Schema) checkImage() error {
	if s.Image == nil {
		return nil
	}
	if err := s.checkImageShape(); err != nil {
		return err
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name != s.Label && !c.beside() && (c.Kind != Numeric || c.LongTail) {
			return fmt.Errorf("column %s is no pixel; with image, all columns but the label are numeric",
				c.Name)
		}
	}
	if got, want := s.ownColumns()-1, pixelsOf(s.Image); got != want {
		return fmt.Errorf("%d columns beside the label for an image of %d values", got, want)
	}
	return nil
}
