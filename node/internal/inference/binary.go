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

// binaryHeader is the HTTP header that gives the length of the JSON part of a body. The tensors'
// binary data follows the JSON, in tensor order. This header and the parameters binary_data_size,
// binary_data and binary_data_output make up the protocol's binary tensor extension. Numbers are
// little-endian, a boolean is one byte, and a string is preceded by its four-byte length.
const binaryHeader = "Inference-Header-Content-Length"

// splitBody splits a body into its JSON part and the binary data after it. If header is empty, the
// whole body is JSON.
func splitBody(body []byte, header string) (text, tensors []byte, err error) {
	if header == "" {
		return body, nil, nil
	}
	n, err := strconv.ParseUint(header, 10, 31)
	if err != nil || n > uint64(len(body)) {
		return nil, nil, fmt.Errorf("%s is %.20q, but the body has %d bytes; expected the length of "+
			"the body's JSON part", binaryHeader, header,
			len(body))
	}
	return body[:n], body[n:], nil
}

// readBinaryTensors decodes the tensors that were sent as binary data. The returned numbers are
// stored in the reusable buffers of `space`, and are valid only until those buffers are freed.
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
			return nil, fmt.Errorf("input %s: data and binary_data_size cannot both be given", t.Name)
		case !ok || n < 0 || n != math.Trunc(n):
			return nil, fmt.Errorf("input %s: binary_data_size is %.40v; expected a number of bytes", t.Name,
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
		return nil, fmt.Errorf("body: %d unexpected bytes after the last tensor", len(b))
	}
	return packed, nil
}

// datatypeSizes maps each datatype to the size of one value in bytes. BYTES has no fixed size.
var datatypeSizes = map[string]int{
	"BOOL": 1, "INT8": 1, "UINT8": 1, "INT16": 2, "UINT16": 2, "FP16": 2, "INT32": 4, "UINT32": 4,
	"FP32": 4, "INT64": 8, "UINT64": 8, "FP64": 8,
}

// unpack decodes the binary data of one tensor. It does not retain b. The returned numbers are
// stored in the reusable buffers of `space`.
func unpack(datatype string, b []byte, space *scratch) (v schemas.Values, err error) {
	if datatype == "BYTES" {
		v.Texts, err = unpackTexts(string(b))
		return v, err
	}
	width := datatypeSizes[datatype]
	if width == 0 {
		return v, fmt.Errorf("datatype is %.20q; expected BYTES, BOOL or a numeric type such as FP64 "+
			"or INT64",
			datatype)
	}
	n := len(b) / width
	if len(b)%width != 0 {
		return v, fmt.Errorf("%d bytes is not a multiple of the size of one %s value", len(b), datatype)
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

// unpackTexts decodes length-prefixed strings. The results are substrings of b.
func unpackTexts(b string) (texts []string, err error) {
	texts = make([]string, 0, min(maxRows, len(b)/4))
	for len(b) > 0 {
		if len(b) < 4 {
			return nil, errors.New("the binary data ends in the middle of a length prefix")
		}
		n := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24
		if b = b[4:]; n > uint64(len(b)) {
			return nil, fmt.Errorf("string %d has a length of %d bytes, but only %d are left",
				len(texts)+1, n, len(b))
		}
		texts, b = append(texts, b[:n]), b[n:]
	}
	return texts, nil
}
