// Package safetensors reads and writes the safetensors format, which choir uses for model files.
// [Read] parses a file, and [Encode] writes a model in choir's canonical form.
//
// A file consists of an eight-byte header length, the header, and the tensor data, which is
// little-endian and has no gaps. The header is a JSON object with the type, shape and offsets of
// each tensor, and with string metadata.
package safetensors

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

const (
	maxHeader     = 8 << 20
	maxDimensions = 64 // as in NumPy and PyTorch
	metadataKey   = "__metadata__"
)

// Tensor is a named array.
type Tensor struct {
	Name  string
	DType string // such as F32 or I8
	Shape []int
	Body  []byte
}

type tensorHeader struct {
	DType   string `json:"dtype"`
	Shape   []int  `json:"shape"`
	Offsets [2]int `json:"data_offsets"`
}

// File is a parsed safetensors file. Its slices share memory with the bytes passed to Read.
type File struct {
	Metadata     map[string]string
	Tensors      []Tensor // sorted by name
	Header, Body []byte
}

// Read parses and validates a safetensors file. The file need not have been written by choir.
func Read(b []byte) (*File, error) {
	if len(b) < 8 {
		return nil, fmt.Errorf("the file is too short (%d bytes)", len(b))
	}
	n := binary.LittleEndian.Uint64(b)
	if n > maxHeader {
		return nil, fmt.Errorf("the header length is %d bytes; expected at most %d", n, maxHeader)
	}
	if n > uint64(len(b)-8) {
		return nil, fmt.Errorf("the header length is %d bytes, but the file has only %d bytes", n, len(b))
	}
	f := &File{Header: b[8 : 8+n], Body: b[8+n:]}
	heads, err := f.readHeader()
	if err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	var places []byteRange
	for _, name := range slices.Sorted(maps.Keys(heads)) {
		h, err := readTensor(heads[name], len(f.Body))
		if err != nil {
			return nil, fmt.Errorf("tensor %.60q: %w", name, err)
		}
		from, to := h.Offsets[0], h.Offsets[1]
		f.Tensors = append(f.Tensors, Tensor{name, h.DType, h.Shape, f.Body[from:to]})
		if to > from {
			places = append(places, byteRange{name, from, to})
		}
	}
	return f, checkRanges(places, len(f.Body))
}

// readHeader reads the metadata, and returns the description of each tensor.
func (f *File) readHeader() (map[string]json.RawMessage, error) {
	description, rest := cutDescription(f.Header)
	d := json.NewDecoder(bytes.NewReader(rest))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, cmp.Or(err, errors.New("expected a JSON object"))
	}
	heads := map[string]json.RawMessage{}
	for d.More() {
		name, err := d.Token() // inside an object, a valid token is always a string key
		if err != nil {
			return nil, err
		}
		var text json.RawMessage
		if err := d.Decode(&text); err != nil {
			return nil, err
		}
		if _, twice := heads[name.(string)]; twice {
			return nil, fmt.Errorf("tensor %.40q occurs twice", name)
		}
		heads[name.(string)] = text
	}
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, errors.New("unexpected text after the JSON object")
	}
	if text, ok := heads[metadataKey]; ok {
		if err := json.Unmarshal(text, &f.Metadata); err != nil {
			return nil, fmt.Errorf("metadata: %w", err)
		}
	}
	if description != "" {
		f.Metadata[Key] = description
	}
	delete(heads, metadataKey)
	return heads, nil
}

// readTensor parses a tensor's header entry. The tensor must have a known type and lie within the
// file's data section, which is `body` bytes long.
func readTensor(text json.RawMessage, body int) (h tensorHeader, err error) {
	if err := json.Unmarshal(text, &h); err != nil {
		return h, err
	}
	size := dtypeSizes[h.DType]
	if size == 0 {
		return h, fmt.Errorf("type is %.20q; expected one of %v",
			h.DType, slices.Sorted(maps.Keys(dtypeSizes)))
	}
	if len(h.Shape) > maxDimensions {
		return h, fmt.Errorf("shape has %d dimensions; expected at most %d", len(h.Shape), maxDimensions)
	}
	for _, d := range h.Shape {
		if d < 0 || d > 0 && size > body/d {
			return h, fmt.Errorf("shape %v is invalid or too large for the file", h.Shape)
		}
		size *= d
	}
	if from, to := h.Offsets[0], h.Offsets[1]; from < 0 || to < from || to > body || to-from != size {
		return h, fmt.Errorf("offsets %v are invalid; expected a range of %d bytes within the file's "+
			"data section", h.Offsets, size)
	}
	return h, nil
}

// byteRange is the range of a tensor's bytes.
type byteRange struct {
	Name     string
	from, to int
}

// checkRanges returns an error unless the tensors cover the whole data section, of the given size
// in bytes, without gaps or overlaps.
func checkRanges(places []byteRange, size int) error {
	slices.SortStableFunc(places, func(a, b byteRange) int { return cmp.Compare(a.from, b.from) })
	at := byteRange{}
	for _, p := range places {
		switch {
		case p.from < at.to:
			return fmt.Errorf("tensors %.40q and %.40q overlap", at.Name, p.Name)
		case p.from > at.to:
			return fmt.Errorf("there is a gap of %d bytes before tensor %.40q", p.from-at.to, p.Name)
		}
		at = p
	}
	if at.to < size {
		return fmt.Errorf("there are %d extra bytes after the last tensor", size-at.to)
	}
	return nil
}

// ByName returns a map from tensor names to tensors.
func ByName(all []Tensor) map[string]Tensor {
	named := map[string]Tensor{}
	for _, t := range all {
		named[t.Name] = t
	}
	return named
}

// Align sorts tensors with wider types first, so that each tensor's offset is a multiple of its
// element size.
func Align(all []Tensor) {
	slices.SortStableFunc(all,
		func(a, b Tensor) int { return dtypeSizes[b.DType] - dtypeSizes[a.DType] })
}

// Parts returns the pieces of a file that holds the tensors in the given order: the header,
// followed by each tensor's data. The header is compact JSON, padded with spaces to a multiple of
// eight bytes.
func Parts(metadata map[string]string, all []Tensor) ([][]byte, error) {
	header, parts, at := map[string]any{metadataKey: metadata}, make([][]byte, 1), 0
	for _, t := range all {
		header[t.Name] = tensorHeader{t.DType, t.Shape, [2]int{at, at + len(t.Body)}}
		parts, at = append(parts, t.Body), at+len(t.Body)
	}
	text, err := json.Marshal(header)
	if err != nil {
		return nil, fmt.Errorf("encode header: %w", err)
	}
	for len(text)%8 != 0 {
		text = append(text, ' ')
	}
	parts[0] = append(binary.LittleEndian.AppendUint64(nil, uint64(len(text))), text...)
	return parts, nil
}
