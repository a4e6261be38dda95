package inference

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/float16"
)

// binaryHeader says how many bytes of a body are JSON. The binary data of the tensors follow, in
// the order of the tensors. The header and the parameters binary_data_size, binary_data and
// binary_data_output are the protocol's binary tensor extension. Numbers are little-endian, a
// boolean is a byte, and a text follows its length in four bytes.
const binaryHeader = "Inference-Header-Content-Length"

// splitBody splits a body into its JSON and the binary data after it. Without the header all of it
// is JSON.
func splitBody(body []byte, header string) (text, tensors []byte, err error) {
	if header == "" {
		return body, nil, nil
	}
	n, err := strconv.ParseUint(header, 10, 31)
	if err != nil || n > uint64(len(body)) {
		return nil, nil, fmt.Errorf("%s is %.20q, but the body has %d bytes", binaryHeader, header,
			len(body))
	}
	return body[:n], body[n:], nil
}

// readBinaryTensors reads the binary data of the tensors that have some. Numbers are in scratch
// memory.
func readBinaryTensors(tensors []Tensor, b []byte, space *scratch) ([]schemas.Values, error) {
	packed := make([]schemas.Values, len(tensors))
	for i := range tensors {
		t := &tensors[i]
		size := parameter(t.Parameters, "binary_data_size")
		if size == nil {
			continue
		}
		n, ok := size.(float64)
		switch {
		case len(t.Data) > 0:
			return nil, fmt.Errorf("input %s: it has both data and binary_data_size", t.Name)
		case !ok || n < 0 || n != math.Trunc(n):
			return nil, fmt.Errorf("input %s: binary_data_size is %.40v, want a number of bytes", t.Name,
				size)
		case n > float64(len(b)):
			return nil, fmt.Errorf("input %s: binary_data_size is %v, but only %d bytes are left in the body",
				t.Name, n, len(b))
		}
		var err error
		if packed[i], err = unpack(t.Datatype, b[:int(n)], space); err != nil {
			return nil, fmt.Errorf("input %s: %w", t.Name, err)
		}
		b = b[int(n):]
	}
	if len(b) > 0 {
		return nil, fmt.Errorf("body: %d bytes after the last tensor", len(b))
	}
	return packed, nil
}

// datatypeSizes is the size of a value in bytes, by datatype. BYTES has no fixed size.
var datatypeSizes = map[string]int{
	"BOOL": 1, "INT8": 1, "UINT8": 1, "INT16": 2, "UINT16": 2, "FP16": 2, "INT32": 4, "UINT32": 4,
	"FP32": 4, "INT64": 8, "UINT64": 8, "FP64": 8,
}

// unpack reads binary data and keeps none of b. Numbers are in scratch memory.
func unpack(datatype string, b []byte, space *scratch) (v schemas.Values, err error) {
	if datatype == "BYTES" {
		v.Texts, err = unpackTexts(string(b))
		return v, err
	}
	width := datatypeSizes[datatype]
	if width == 0 {
		return v, fmt.Errorf("datatype %.20q, want FP64, INT64 or another number, BYTES or BOOL",
			datatype)
	}
	n := len(b) / width
	if len(b)%width != 0 {
		return v, fmt.Errorf("%d bytes do not hold a whole number of %s values", len(b), datatype)
	}
	if datatype == "BOOL" {
		v.Booleans = make([]bool, n)
		for i, x := range b {
			v.Booleans[i] = x != 0
		}
		return v, nil
	}
	v.Numbers = space.floats(n)
	x, le := v.Numbers, binary.LittleEndian
	switch datatype {
	case "FP64":
		for i := range x {
			x[i] = math.Float64frombits(le.Uint64(b[8*i:]))
		}
	case "FP32":
		for i := range x {
			x[i] = float64(math.Float32frombits(le.Uint32(b[4*i:])))
		}
	case "FP16":
		for i := range x {
			x[i] = float16.Decode(le.Uint16(b[2*i:]))
		}
	case "INT64":
		v = integers(x, func(i int) int64 { return int64(le.Uint64(b[8*i:])) })
	case "UINT64":
		v = integers(x, func(i int) uint64 { return le.Uint64(b[8*i:]) })
	case "INT32":
		for i := range x {
			x[i] = float64(int32(le.Uint32(b[4*i:])))
		}
	case "UINT32":
		for i := range x {
			x[i] = float64(le.Uint32(b[4*i:]))
		}
	case "INT16":
		for i := range x {
			x[i] = float64(int16(le.Uint16(b[2*i:])))
		}
	case "UINT16":
		for i := range x {
			x[i] = float64(le.Uint16(b[2*i:]))
		}
	case "INT8":
		for i := range x {
			x[i] = float64(int8(b[i]))
		}
	case "UINT8":
		for i := range x {
			x[i] = float64(b[i])
		}
	}
	return v, nil
}

// unpackTexts reads texts, each after its length. They share the memory of b.
func unpackTexts(b string) (texts []string, err error) {
	texts = make([]string, 0, min(maxRows, len(b)/4))
	for len(b) > 0 {
		if len(b) < 4 {
			return nil, errors.New("its binary data end within a length")
		}
		n := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24
		if b = b[4:]; n > uint64(len(b)) {
			return nil, fmt.Errorf("text %d has %d bytes, but only %d are left", len(texts)+1, n, len(b))
		}
		texts, b = append(texts, b[:n]), b[n:]
	}
	return texts, nil
}
