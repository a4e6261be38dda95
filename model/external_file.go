package model

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/raw"
)

// The file of an external model has the trainer's own names and shapes. The parameters come first,
// as float32 in the order of names, so that they can be used where they lie. The metadata key
// externalKey holds an External beside the usual key.
const externalKey = "choir.external"

// anyTypes has the bytes of a value, and ONNX's number, for the types of other programs' tensors.
var anyTypes = map[string]struct {
	size int
	onnx onnxType
}{
	"F64": {8, 11}, "F32": {4, 1}, "F16": {2, 10}, "BF16": {2, 16},
	"I64": {8, 7}, "I32": {4, 6}, "I16": {2, 5}, "I8": {1, 3}, "U8": {1, 2}, "BOOL": {1, 9},
}

// splitFile returns the header of a safetensors file and the bytes of its tensors.
func splitFile(file []byte) (header, body []byte, err error) {
	if len(file) < 8 {
		return nil, nil, fmt.Errorf("%d bytes", len(file))
	}
	n := binary.LittleEndian.Uint64(file)
	if n > min(maxHeader, uint64(len(file)-8)) {
		return nil, nil, fmt.Errorf("header of %d bytes in a file of %d", n, len(file))
	}
	return file[8 : 8+n], file[8+n:], nil
}

func isExternalFile(file []byte) bool {
	header, _, _ := splitFile(file)
	return bytes.Contains(header, []byte(`"`+externalKey+`":"`))
}

// readAnyTensors reads a safetensors file of any program. The tensors are in the order of names,
// and share the file's memory.
func readAnyTensors(file []byte) (meta string, e *External, all []tensor, err error) {
	header, body, err := splitFile(file)
	if err != nil {
		return "", nil, nil, err
	}
	var heads map[string]tensorHeader
	var top struct {
		Metadata map[string]string `json:"__metadata__"`
	}
	e = &External{}
	if err := cmp.Or(json.Unmarshal(header, &heads), json.Unmarshal(header, &top),
		strictJSON([]byte(cmp.Or(top.Metadata[externalKey], "{}")), e)); err != nil {
		return "", nil, nil, fmt.Errorf("header: %w", err)
	}
	e.Frozen, e.Types = maps.Collect(maps.All(e.Frozen)), maps.Collect(maps.All(e.Types)) // never nil
	delete(heads, "__metadata__")
	var places []place
	for _, name := range slices.Sorted(maps.Keys(heads)) {
		h := heads[name]
		if err := h.check(len(body)); err != nil {
			return "", nil, nil, fmt.Errorf("tensor %.60q: %w", name, err)
		}
		all = append(all, tensor{name, h.DType, h.Shape, body[h.Offsets[0]:h.Offsets[1]]})
		if h.Offsets[1] > h.Offsets[0] {
			places = append(places, place{name, h.Offsets[0], h.Offsets[1]})
		}
	}
	return top.Metadata["choir"], e, all, checkPlaces(places, len(body))
}

// check returns an error unless the tensor has a known type, and lies within a body of that length.
func (h tensorHeader) check(body int) error {
	size := anyTypes[h.DType].size
	if size == 0 {
		return fmt.Errorf("type %.20q, want one of %v", h.DType, sortedNames(anyTypes))
	}
	for _, d := range h.Shape {
		if d < 0 || d > 0 && size > body/d {
			return fmt.Errorf("shape %v is more than the file holds", h.Shape)
		}
		size *= d
	}
	if from, to := h.Offsets[0], h.Offsets[1]; from < 0 || to < from || to > body || to-from != size {
		return fmt.Errorf("offsets %v for %d bytes", h.Offsets, size)
	}
	return nil
}

// decodeExternal reads what ExternalFile wrote. The model shares the file's memory.
func decodeExternal(file []byte) (*Model, error) {
	meta, e, all, err := readAnyTensors(file)
	if err != nil {
		return nil, err
	}
	if meta == "" {
		return nil, errors.New("a trainer saved it; name it as architecture.model in a job")
	}
	m, err := describedBy(meta)
	if err != nil {
		return nil, err
	}
	size := 0
	for _, t := range all {
		if t.dtype == "F32" && !slices.Contains(e.Personal, t.name) {
			size, t.body = size+len(t.body), nil
			e.trained = append(e.trained, t)
		} else {
			t.body = slices.Clone(t.body) // so that the file can go when the parameters do
			e.fixed = append(e.fixed, t)
		}
	}
	_, body, _ := splitFile(file)
	m.External, m.Params = e, raw.Floats(body[:size])
	parts, err := m.ExternalFile()
	if err == nil && !bytes.HasPrefix(file, parts[0]) {
		err = errors.New("it is not in canonical form")
	}
	return m, err
}

// ExternalFile returns the file of an external model in parts that share the model's memory. The
// first part is the header; the parameters follow it.
func (m *Model) ExternalFile() ([][]byte, error) {
	if !m.Network.IsExternal() || len(m.Params) != m.Network.Size() {
		return nil, fmt.Errorf("%d parameters do not fit its architecture", len(m.Params))
	}
	if err := m.External.CheckFinite(0, m.Params); err != nil {
		return nil, err
	}
	spec, err := json.Marshal(m.Network.spec)
	meta := string(spec)
	if m.Schema != nil {
		if err = m.check(); err == nil {
			meta, err = m.metadata()
		}
	}
	about, again := json.Marshal(m.External)
	if err := cmp.Or(err, again); err != nil {
		return nil, err
	}
	return fileParts(map[string]string{"choir": meta, externalKey: string(about), "format": "pt"},
		m.External.tensors(m.Params))
}

// fileParts returns the header and the bodies of a file that has the tensors in this order.
func fileParts(metadata map[string]string, all []tensor) ([][]byte, error) {
	header, _, err := headerInOrder(metadata, all)
	parts := [][]byte{append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header...)}
	for _, t := range all {
		parts = append(parts, t.body)
	}
	return parts, err
}

// Export returns a safetensors file for other programs. That of an external model has the types
// that its tensors began with.
func (m *Model) Export() ([]byte, error) {
	if m.External == nil || len(m.External.Types) == 0 {
		return m.Encode()
	}
	all := m.External.inOwnTypes(m.Params)
	slices.SortStableFunc(all, // aligns them
		func(a, b tensor) int { return anyTypes[b.dtype].size - anyTypes[a.dtype].size })
	parts, err := fileParts(map[string]string{"format": "pt"}, all)
	return bytes.Join(parts, nil), err
}
