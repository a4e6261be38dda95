// Package matrixfile reads predictions that another program has written to a CSV or .npy file. Read
// returns a matrix of model outputs, and ReadItems returns a recommender's rankings.
package matrixfile

import (
	"bytes"
	"encoding/binary"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/encoding/npy"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Matrix holds the finite numbers in a file. It has at least one row, and all rows have the same
// length.
type Matrix struct {
	Header []string // nil if the file has no header
	// `first` holds the fields of a CSV file's first line, as text. A header that consists of
	// numbers is initially mistaken for a data row. The TakeHeader method uses this text to correct
	// that mistake.
	first []string
	Rows  [][]float32
}

// maxBytes is the maximum size of a predictions file.
const maxBytes = 1 << 30

// Read reads a CSV or .npy file.
func Read(path string) (*Matrix, error) {
	file, err := readFile(path)
	if err != nil {
		return nil, err
	}
	m, err := parse(file)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("%s: %w", path, err), "write finite numbers with "+
			`numpy.save(path, outputs.astype("float32")), or as CSV with a line for each row`)
	}
	return m, nil
}

// readFile returns the contents of a file without the byte-order mark.
func readFile(path string) (file []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, fmt.Errorf("%s is a directory", path)
	case info.Size() <= maxBytes:
		file, err = io.ReadAll(io.LimitReader(f, maxBytes+1))
	}
	if info.Size() > maxBytes || len(file) > maxBytes {
		err = errors.New("the file is larger than 1 GiB; write predictions for fewer rows")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return bytes.TrimPrefix(file, []byte("\ufeff")), nil
}

const numPyMagic = "\x93NUMPY"

func parse(file []byte) (m *Matrix, err error) {
	if rest, ok := bytes.CutPrefix(file, []byte(numPyMagic)); ok {
		m, err = parseNumPy(rest)
	} else {
		m, err = parseCSV(file)
	}
	if err != nil {
		return nil, err
	}
	if len(m.Rows) == 0 {
		return nil, errors.New("the file has no rows")
	}
	if i := slices.IndexFunc(m.Rows, func(row []float32) bool { return !model.Finite(row) }); i >= 0 {
		return nil, fmt.Errorf("row %d has a value that is not finite", i+1)
	}
	return m, nil
}

// parseCSV parses comma-separated numbers. The first line is treated as a header if it contains no
// numbers.
func parseCSV(file []byte) (*Matrix, error) {
	m, r := &Matrix{}, csv.NewReader(bytes.NewReader(file))
	r.TrimLeadingSpace = true
	for line := 1; ; line++ {
		fields, err := r.Read()
		if errors.Is(err, io.EOF) {
			return m, nil
		} else if err != nil {
			return nil, err
		}
		if line == 1 {
			m.first = fields
		}
		row, bad := parseNumbers(fields)
		switch {
		case line == 1 && len(bad) == len(fields):
			m.Header = fields
		case len(bad) > 0:
			return nil, fmt.Errorf("line %d: %.20q is not a number", line, bad[0])
		default:
			m.Rows = append(m.Rows, row)
		}
	}
}

// TakeHeader turns the first row into the header if the row looks like one. That is the case if the
// row lists the given classes in any order. It is also the case if the row holds the column numbers
// 0, 1, 2, …, as pandas writes them.
func (m *Matrix) TakeHeader(classes []string) {
	counts := m.first != nil
	for i, text := range m.first {
		counts = counts && text == strconv.Itoa(i)
	}
	if m.Header == nil && (counts || m.first != nil &&
		slices.Equal(slices.Sorted(slices.Values(m.first)), slices.Sorted(slices.Values(classes)))) {
		m.Header, m.Rows = m.first, m.Rows[1:]
	}
}

// ReorderColumns reorders the matrix's columns to match the given list of classes. It identifies
// each column by the class name in the header. It does nothing if the header has no class names, as
// in "p0,p1".
func (m *Matrix) ReorderColumns(classes []string) error {
	var from []int
	for _, class := range classes {
		if i := slices.Index(m.Header, class); i >= 0 {
			from = append(from, i)
		}
	}
	switch {
	case len(from) == 0 || len(m.Header) == 1 && m.Header[0] == classes[1]:
		return nil
	case len(from) < len(classes):
		return usererr.WithHint(fmt.Errorf("the header names only %d of the %d classes", len(from),
			len(classes)), "write one column for each class, with the class name from the schema as "+
			"its header")
	}
	for i, row := range m.Rows {
		m.Rows[i] = nil
		for _, at := range from {
			m.Rows[i] = append(m.Rows[i], row[at])
		}
	}
	return nil
}

// parseNumbers parses the fields as numbers. It also returns the fields that could not be parsed.
func parseNumbers(fields []string) (row []float32, bad []string) {
	for _, text := range fields {
		v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		row = append(row, float32(v))
		if err != nil {
			bad = append(bad, text)
		}
	}
	return row, bad
}

// numPyTypes maps each supported dtype to a function that decodes one value. The last character of
// a dtype is its size in bytes.
var numPyTypes = map[string]func([]byte) float32{
	"<f4": func(b []byte) float32 { return math.Float32frombits(binary.LittleEndian.Uint32(b)) },
	"<f8": func(b []byte) float32 {
		return float32(math.Float64frombits(binary.LittleEndian.Uint64(b)))
	},
	"<i8": func(b []byte) float32 { return float32(int64(binary.LittleEndian.Uint64(b))) },
}

// parseNumPy parses the part of a .npy file after the magic string.
func parseNumPy(file []byte) (*Matrix, error) {
	if len(file) < 6 {
		return nil, io.ErrUnexpectedEOF
	}
	length, rest := int64(binary.LittleEndian.Uint16(file[2:])), file[4:]
	if file[0] > 1 {
		length, rest = int64(binary.LittleEndian.Uint32(file[2:])), file[6:]
	}
	if length > int64(len(rest)) {
		return nil, io.ErrUnexpectedEOF
	}
	h, ok := npy.ParseHeader(string(rest[:length]))
	if len(h.Shape) == 1 {
		h.Shape = append(h.Shape, 1)
	}
	if !ok || len(h.Shape) != 2 || h.Shape[1] == 0 {
		return nil, errors.New("the file is not a numeric array with one or two dimensions")
	}
	read := numPyTypes[h.Type]
	if read == nil {
		return nil, fmt.Errorf("the values have type %.20q; expected float32, float64 or int64", h.Type)
	}
	n, width, size, values := h.Shape[0], h.Shape[1], int(h.Type[2]-'0'), rest[length:]
	if float64(n)*float64(width)*float64(size) != float64(len(values)) { // a float cannot wrap around
		return nil, fmt.Errorf("the file has %d bytes of data, which does not match its declared shape "+
			"%d × %d", len(values), n,
			width)
	}
	all := make([]float32, n*width)
	for i := range all {
		at := i
		if h.Fortran {
			at = i%width*n + i/width
		}
		all[i] = read(values[at*size:])
	}
	return &Matrix{Rows: slices.Collect(slices.Chunk(all, width))}, nil
}
