package readers

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// ReadIDX reads images and their labels in MNIST's IDX format (http://yann.lecun.com/exdb/mnist).
// It calls the callback with every image's number (from 1) and row. The callback may keep the row.
// Either file may be compressed with gzip.
//
// The pixels, in row-major order, become the numeric columns p0, p1 and so on, with values from 0
// to 255. The only other column that the schema may have is the label. For a boolean label,
// `positive` (1 to 255) is the value that means true. If `positive` is 0, the file's labels must be
// 0 or 1. For a category label, the value in the file is the zero-based index of the category.
//
// ReadIDX returns an error if the two files do not match, are truncated, or are longer than their
// headers declare.
func ReadIDX(
	images, labels io.Reader, s *schemas.Schema, positive int,
	each func(n int, row schemas.Row) error,
) error {
	if positive < 0 || positive > 255 {
		return fmt.Errorf("read IDX: the positive label is %d; expected 1 to 255 (or 0 for a file "+
			"whose labels are already 0 and 1)",
			positive)
	}
	x, err := OpenIDX("images", images, 0x803, 3)
	if err != nil {
		return err
	}
	y, err := OpenIDX("labels", labels, 0x801, 1)
	if err != nil {
		return err
	}
	if x.Size[0] != y.Size[0] {
		return fmt.Errorf("read IDX: %d images, but %d labels", x.Size[0], y.Size[0])
	}
	columns, err := pixelColumns(s, x.Size[1], x.Size[2])
	if err != nil {
		return err
	}
	image, label := make([]byte, len(columns)), make([]byte, 1)
	for n := 1; n <= x.Size[0]; n++ {
		if err := errors.Join(x.read(image, n), y.read(label, n)); err != nil {
			return err
		}
		row, err := imageRow(s, columns, image, label[0], positive)
		if err == nil {
			err = each(n, row)
		}
		if err != nil {
			return fmt.Errorf("image %d: %w", n, err)
		}
	}
	return errors.Join(x.end(), y.end())
}

// PixelSchema returns a schema for ReadIDX. It has a boolean label and one numeric column per pixel
// (p0, p1 and so on), with values from 0 to 255.
func PixelSchema(name string, pixels int, label string) (*schemas.Schema, error) {
	s := &schemas.Schema{Name: name, Label: label, Unit: "image"}
	for k := range min(pixels, schemas.MaxPixels+1) {
		s.Columns = append(s.Columns, schemas.Column{Name: "p" + strconv.Itoa(k),
			Kind: schemas.Numeric, Max: 255, Required: true})
	}
	s.Columns = append(s.Columns, schemas.Column{Name: label, Kind: schemas.Boolean,
		Required: true})
	return s, s.Validate()
}

// pixelColumns returns the index of each pixel's column in the schema.
func pixelColumns(s *schemas.Schema, height, width int) ([]int, error) {
	if height < 1 || width < 1 || height > schemas.MaxPixels || width > schemas.MaxPixels ||
		height*width > schemas.MaxPixels {
		return nil, fmt.Errorf("read IDX: the images have %d × %d pixels; expected 1 to %d in total",
			height, width, schemas.MaxPixels)
	}
	columns := make([]int, height*width)
	for k := range columns {
		name := "p" + strconv.Itoa(k)
		columns[k] = schemas.ColumnIndex(s, name)
		if columns[k] < 0 || s.Columns[columns[k]].Kind != schemas.Numeric {
			return nil, fmt.Errorf("read IDX: images of %d × %d pixels: schema %s has no numeric column %s",
				height, width, s.Name, name)
		}
	}
	if len(s.Columns) != len(columns)+1 {
		return nil, fmt.Errorf("read IDX: schema %s has %d columns; expected %d pixel columns plus "+
			"the label",
			s.Name, len(s.Columns), len(columns))
	}
	return columns, nil
}

// imageRow converts an image to a row.
func imageRow(
	s *schemas.Schema, columns []int, pixels []byte, label byte, positive int,
) (schemas.Row, error) {
	row := make(schemas.Row, len(s.Columns))
	for k, c := range columns {
		row[c] = float64(pixels[k])
	}
	switch at, c := schemas.LabelIndex(s), s.LabelColumn(); {
	case c.Kind != schemas.Boolean && positive > 0:
		return nil, fmt.Errorf("label %s is a %s column; a positive label can only be set for a "+
			"boolean column",
			c.Name, c.Kind)
	case c.Kind != schemas.Boolean:
		row[at] = float64(label)
	case positive > 0 && int(label) == positive, positive == 0 && label == 1:
		row[at] = 1
	case positive == 0 && label > 1:
		return nil, fmt.Errorf("label %d is neither 0 nor 1; specify which label value means true", label)
	}
	return row, schemas.CheckRow(s, row)
}

// IDXFile is an open IDX file whose header has been read.
type IDXFile struct {
	name string
	r    io.Reader
	Size []int // the size of each dimension
}

// OpenIDX reads the header of an IDX file, which may be compressed with gzip. `name` is what error
// messages call the file, such as "images".
func OpenIDX(name string, r io.Reader, magic uint32, dimensions int) (*IDXFile, error) {
	plain, err := parse.WithoutGzip(r, true)
	if err != nil {
		return nil, fmt.Errorf("read IDX %s: %w", name, err)
	}
	f := &IDXFile{name: name, r: bufio.NewReaderSize(plain, parse.BufferSize)}
	head := make([]byte, 4)
	if _, err := io.ReadFull(f.r, head); err != nil {
		return nil, fmt.Errorf("read IDX %s: the header is truncated: %w", name, err)
	}
	if got := binary.BigEndian.Uint32(head); got != magic {
		// Check the magic number first, because a labels file has a shorter header than an images
		// file.
		return nil, fmt.Errorf("read IDX %s: the file starts with %08x; expected %08x; check that it "+
			"is the right kind of file", name, got, magic)
	}
	for i := range dimensions {
		if _, err := io.ReadFull(f.r, head); err != nil {
			return nil, fmt.Errorf("read IDX %s: the header is truncated: %w", name, err)
		}
		n := binary.BigEndian.Uint32(head)
		if n > 1<<30 {
			return nil, fmt.Errorf("read IDX %s: dimension %d is %d, which is too large", name, i+1, n)
		}
		f.Size = append(f.Size, int(n))
	}
	return f, nil
}

// read fills b with the pixels or the label of image n.
func (f *IDXFile) read(b []byte, n int) error {
	if _, err := io.ReadFull(f.r, b); err != nil {
		return fmt.Errorf("read IDX %s: the file is truncated at %s %d of %d: %w", f.name,
			strings.TrimSuffix(f.name, "s"), n, f.Size[0], err)
	}
	return nil
}

// end returns an error if the file has trailing data.
func (f *IDXFile) end() error {
	if n, err := io.ReadFull(f.r, make([]byte, 1)); n > 0 {
		return fmt.Errorf("read IDX %s: the file has extra data after its %d %s", f.name,
			f.Size[0], f.name)
	} else if !errors.Is(err, io.EOF) {
		return fmt.Errorf("read IDX %s: %w", f.name, err)
	}
	return nil
}

// maxReserved limits the number of values that are preallocated based on a header. It is enough for
// MNIST, and bounds the memory that a forged header can waste.
const maxReserved = 1 << 26

// Scaled reads the file's data and returns every byte as a float32, multiplied by `factor`. `bytes`
// is the size of one image or label.
func (f *IDXFile) Scaled(bytes int, factor float32) ([]float32, error) {
	out := make([]float32, 0, min(f.Size[0]*bytes, maxReserved))
	b := make([]byte, bytes)
	for n := 1; n <= f.Size[0]; n++ {
		if err := f.read(b, n); err != nil {
			return nil, err
		}
		for _, v := range b {
			out = append(out, float32(v)*factor)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("the file is empty")
	}
	return out, f.end()
}
