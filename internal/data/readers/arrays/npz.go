package arrays

import (
	"archive/zip"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"choir.example/internal/data/readers/grid"
)

// archive is a .npz file: a zip archive of .npy files.
type archive struct {
	files  []*zip.File
	size   int64
	names  []string // array names, in the order of files
	unread []string
}

func openArchive(file *io.SectionReader) (*archive, error) {
	r, err := grid.OpenZip(file)
	if err != nil {
		return nil, err
	}
	z := &archive{files: r.File, size: file.Size()}
	for _, f := range r.File {
		z.names = append(z.names, strings.TrimSuffix(f.Name, ".npy"))
	}
	z.unread = slices.Clone(z.names)
	return z, nil
}

func readNPZ(file *io.SectionReader, path string, o Options) (train, test *Examples, err error) {
	if o.Size != 0 {
		return nil, nil, errors.New("data.size applies only to Parquet images; remove it")
	}
	z, err := openArchive(file)
	if err != nil {
		return nil, nil, err
	}
	if z.find("x_test") >= 0 {
		test, err = z.examples(path, "_test", o)
	}
	if err == nil && (test == nil || z.find("x") >= 0) {
		train, err = z.examples(path, "", o)
	}
	if err == nil && len(z.unread) > 0 {
		o.Warn(fmt.Sprintf("the arrays %.40q are not used; see %s", z.unread, Guide))
	}
	return train, test, err
}

// HasTest reports whether path is a .npz file with test examples.
func HasTest(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return false
	}
	r, err := grid.OpenZip(io.NewSectionReader(file, 0, info.Size()))
	if err != nil {
		return false
	}
	return slices.ContainsFunc(r.File, func(f *zip.File) bool {
		return strings.EqualFold(f.Name, "x_test.npy")
	})
}

// find returns the index of an array, or -1. It also accepts the spellings X and x_train for x.
func (z *archive) find(name string) int {
	return slices.IndexFunc(z.names, func(have string) bool {
		return strings.EqualFold(have, name) || strings.EqualFold(have, name+"_train")
	})
}

func (z *archive) read(name string) (*array, error) {
	i := z.find(name)
	if i < 0 {
		return nil, fmt.Errorf("there is no array %s, only %.40q; name the arrays as in "+
			"numpy.savez(path, x=x, y=y), or, %s", name, z.names, trainerHint)
	}
	z.unread = slices.DeleteFunc(z.unread, func(have string) bool { return have == z.names[i] })
	const maxRatio = 1032 // of the deflate format
	r, err := z.files[i].Open()
	size := z.files[i].UncompressedSize64
	if err != nil || size/maxRatio > uint64(z.size) {
		return nil, grid.ErrDamaged
	}
	defer r.Close()
	a, err := readArray(r, int64(size))
	if err != nil {
		return nil, fmt.Errorf("array %s: %w", z.names[i], err)
	}
	return a, nil
}

// examples reads the arrays whose names end in suffix.
func (z *archive) examples(path, suffix string, o Options) (*Examples, error) {
	x, err := z.read("x" + suffix)
	if err != nil {
		return nil, err
	}
	if n := len(x.shape); n < 2 || n > 4 || x.labelType() == Strings ||
		x.shape[0] > MaxExamples || slices.Contains(x.shape[1:], 0) {
		return nil, fmt.Errorf("array x%s has %s in the shape %v; expected numbers in the shape N×D, "+
			"N×H×W, N×H×W×C or N×C×H×W, with N up to %d", suffix, x.labelType(), x.shape, MaxExamples)
	}
	e := &Examples{Source: path + ": array x" + suffix, Bytes: x.kind == 'u' && x.size == 1,
		Names: z.names}
	e.Shape, e.Input = x.inputs()
	if o.Series {
		if e.Shape, err = x.seriesShape(); err != nil {
			return nil, fmt.Errorf("array x%s %w", suffix, err)
		}
	}
	e.Labels, e.LabelType, err = z.column(cmp.Or(o.Label, "y")+suffix, x.shape[0])
	if errors.Is(err, errNotColumn) {
		return nil, fmt.Errorf("%w, such as a class number; %s", err, trainerHint)
	}
	if client := cmp.Or(o.Client, "client") + suffix; err == nil && z.find(client) >= 0 {
		e.Clients, _, err = z.column(client, x.shape[0])
	}
	return e, err
}

// column reads an array that has one value for each of n examples.
func (z *archive) column(name string, n int) ([]string, LabelType, error) {
	a, err := z.read(name)
	if err != nil {
		return nil, "", err
	}
	if err := checkColumn(name, a.shape, n); err != nil {
		return nil, "", err
	}
	values := make([]string, n)
	for i := range values {
		if values[i] = a.text(i); values[i] == "" {
			return nil, "", fmt.Errorf("array %s is NaN or empty at index %d; remove that example", name, i)
		}
	}
	return values, a.labelType(), nil
}

// inputs returns the values of Examples.Shape and Examples.Input. The channels of an image are its
// first or last axis, whichever is shorter.
func (a *array) inputs() ([]int, func(i int, x []float32) error) {
	sides, steps := [3]int{1, 1, 1}, [3]int{}
	copy(sides[:], a.shape[1:])
	copy(steps[:], a.strides[1:])
	if sides[0] < sides[2] {
		sides, steps = [3]int{sides[1], sides[2], sides[0]}, [3]int{steps[1], steps[2], steps[0]}
	}
	shape := sides[:]
	if len(a.shape) == 2 {
		shape = sides[:1]
	}
	return shape, func(i int, x []float32) error {
		for h := range sides[0] {
			for w := range sides[1] {
				for c := range sides[2] {
					v := a.number(i*a.strides[0] + h*steps[0] + w*steps[1] + c*steps[2])
					if !(math.Abs(v) <= math.MaxFloat32) {
						return fmt.Errorf("a value is %v; replace it with a finite float32", v)
					}
					x[0], x = float32(v), x[1:]
				}
			}
		}
		return nil
	}
}

// seriesShape returns the steps and features of an array of time series.
func (a *array) seriesShape() ([]int, error) {
	switch len(a.shape) {
	case 2:
		return []int{a.shape[1], 1}, nil
	case 3:
		return a.shape[1:], nil
	}
	return nil, fmt.Errorf("has the shape %v; a recurrent first layer needs time series in the "+
		"shape N×T or N×T×F", a.shape)
}
