package arrays

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/readers/parquet"
)

func readParquet(file *io.SectionReader, path string, o Options) (*Examples, error) {
	t, err := parquet.OpenImages(grid.File{SectionReader: file, Allowance: grid.Unlimited})
	if err != nil {
		return nil, err
	}
	label, err := labelColumn(t, o)
	if err != nil {
		return nil, err
	}
	e := &Examples{Source: path, Bytes: true, Encoded: true, LabelType: Integers, Names: t.Scalars}
	if t.IsText(label) {
		e.LabelType = Strings
	}
	columns := []string{t.Images[0], label}
	if slices.Contains(t.Scalars, o.Client) {
		columns = append(columns, o.Client)
	}
	images := imageList{resize: o.Size}
	var held, checked int64 // bytes
	err = t.Each(columns, func(cells []grid.Cell) error {
		for i, c := range cells {
			if c.Text == "" {
				return fmt.Errorf("column %s is empty; every row needs a value, and images must be "+
					"embedded, not given by path", columns[i])
			}
			held += int64(len(c.Text))
		}
		// A small file can repeat a large value, so check for room whenever the size has doubled.
		if held > 2*checked {
			checked = held
			if err := CheckMemory(2 * held); err != nil {
				return err
			}
		}
		e.Labels = append(e.Labels, cells[1].Text)
		if cells[1].Number {
			e.LabelType = Floats
		}
		if len(cells) > 2 {
			e.Clients = append(e.Clients, cells[2].Text)
		}
		return images.add([]byte(cells[0].Text))
	})
	e.Shape = []int{images.size.Height, images.size.Width, images.size.Channels}
	e.Input = images.decode
	e.Has16Bits = func(i int) bool { return images.files[i].Has16Bits() }
	return e, err
}

// labelColumn checks that the table has one image column, and returns the name of its label column.
func labelColumn(t *parquet.ImageTable, o Options) (string, error) {
	others := slices.DeleteFunc(slices.Clone(t.Scalars), func(c string) bool { return c == o.Client })
	switch {
	case len(t.Images) == 0:
		return "", errors.New("the file has no image column; " + schemaHint)
	case len(t.Images) > 1:
		return "", fmt.Errorf("the file has the image columns %.40q; keep only one", t.Images)
	case slices.Contains(t.Scalars, o.Label):
		return o.Label, nil
	case o.Label == "" && slices.Contains(others, "label"):
		return "label", nil
	case o.Label == "" && len(others) == 1:
		return others[0], nil
	}
	return "", fmt.Errorf("set data.label to the column to predict, one of %.40q", others)
}

// imageList holds PNG and JPEG files that are decoded to one size.
type imageList struct {
	resize int // see Options.Size
	size   imagefile.Size
	files  []*imagefile.File
}

func (l *imageList) add(file []byte) error {
	f, err := imagefile.Open(file)
	if err != nil {
		return err
	}
	size := f.Size()
	switch {
	case len(l.files) == MaxExamples:
		return fmt.Errorf("the file has more than %d images", MaxExamples)
	case l.resize != 0:
		size.Height, size.Width = l.resize, l.resize
	case l.files != nil && (size.Height != l.size.Height || size.Width != l.size.Width):
		return fmt.Errorf("the image has %d × %d pixels, but earlier ones have %d × %d; set data.size "+
			"to resize them", size.Width, size.Height, l.size.Width, l.size.Height)
	}
	size.Channels = max(size.Channels, l.size.Channels)
	l.size, l.files = size, append(l.files, f)
	return nil
}

func (l *imageList) decode(i int, x []float32) error {
	size := l.size
	size.Channels = len(x) / (size.Height * size.Width)
	if l.files[i].Has16Bits() {
		return decodeInto(x, l.files[i].Decode16, size)
	}
	return decodeInto(x, l.files[i].Decode, size)
}

func decodeInto[T byte | uint16](
	x []float32, decode func(imagefile.Size) ([]T, error), size imagefile.Size,
) error {
	pixels, err := decode(size)
	for k, p := range pixels {
		x[k] = float32(p)
	}
	return err
}
