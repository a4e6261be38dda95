package arrays

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/encoding/npy"
)

// TestSuffix ends the names of the arrays that hold test examples.
const TestSuffix = "_test"

// trainerHint follows errors about files that only a trainer can use.
const trainerHint = "for masks, several labels or none, add a trainer that reads the file " +
	"itself, with data: {name: trainer, path: FILE}; if each client has a file, " + MergeHint

// MergeHint says how to give a trainer the data of one file per client.
const MergeHint = "merge the files into one .npz file, with an array client that names each " +
	"example's owner; see docs/reference/data-sets.md#data-that-a-trainer-reads"

// Headers describes the arrays of an open .npz file. Only Column reads an array's content, so the
// other arrays may have any type and size.
type Headers struct {
	io.Closer
	archive *archive
	headers []npy.Header // in the order of archive.names; the zero value for other files
}

// OpenHeaders opens a .npz file. The caller closes the result.
func OpenHeaders(path string) (_ *Headers, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			f.Close()
			err = fmt.Errorf("%s: %w", path, err)
		}
	}()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	z, err := openArchive(io.NewSectionReader(f, 0, info.Size()))
	if err != nil {
		return nil, err
	}
	h := &Headers{Closer: f, archive: z, headers: make([]npy.Header, len(z.files))}
	for i, file := range z.files {
		if !strings.HasSuffix(file.Name, ".npy") {
			continue
		}
		r, err := file.Open()
		if err != nil {
			return nil, grid.ErrDamaged
		}
		text, err := readHeader(r)
		r.Close()
		if err != nil {
			return nil, fmt.Errorf("array %s: %w", z.names[i], err)
		}
		h.headers[i], _ = npy.ParseHeader(text) // a structured array has no usable header
	}
	return h, nil
}

// Names returns the names of the arrays.
func (h *Headers) Names() []string { return h.archive.names }

// Has reports whether the file has an array.
func (h *Headers) Has(name string) bool { return h.archive.find(name) >= 0 }

// shape returns an array's shape, or nil if there is no such array.
func (h *Headers) shape(name string) []int {
	if i := h.archive.find(name); i >= 0 {
		return h.headers[i].Shape
	}
	return nil
}

// HasOneLabelEach reports whether the file has numeric inputs x with one label each, as Read
// requires.
func (h *Headers) HasOneLabelEach(label string) bool {
	for _, suffix := range []string{"", TestSuffix} {
		if suffix != "" && !h.Has("x"+suffix) {
			continue
		}
		x := h.shape("x" + suffix)
		if len(x) < 2 || len(x) > 4 || !isColumn(h.shape(cmp.Or(label, "y")+suffix), x[0]) {
			return false
		}
	}
	return true
}

// Lengths returns the sorted distinct lengths of the training or test arrays. If there is an array
// x, it returns only its length.
func (h *Headers) Lengths(test bool) []int {
	x := "x"
	if test {
		x += TestSuffix
	}
	if shape := h.shape(x); len(shape) > 0 {
		return shape[:1]
	}
	lengths := map[int]bool{}
	for i, name := range h.archive.names {
		shape := h.headers[i].Shape
		if len(shape) > 0 && strings.HasSuffix(strings.ToLower(name), TestSuffix) == test {
			lengths[shape[0]] = true
		}
	}
	return slices.Sorted(maps.Keys(lengths))
}

// Column reads an array that has one value for each of n examples.
func (h *Headers) Column(name string, n int) ([]string, LabelType, error) {
	if !h.Has(name) {
		return nil, "", fmt.Errorf("there is no array %s, only %.40q", name, h.Names())
	}
	if err := checkColumn(name, h.shape(name), n); err != nil {
		return nil, "", err
	}
	return h.archive.column(name, n)
}

// errNotColumn marks an array that does not have one value per example.
var errNotColumn = errors.New("expected one value for each example")

func isColumn(shape []int, n int) bool {
	return slices.Equal(shape, []int{n}) || slices.Equal(shape, []int{n, 1})
}

func checkColumn(name string, shape []int, n int) error {
	if isColumn(shape, n) {
		return nil
	}
	return fmt.Errorf("array %s has the shape %v for %d examples; %w", name, shape, n, errNotColumn)
}
