package safetensors

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/encoding/float16"
	"choir.example/internal/encoding/raw"
)

// dtypeSizes maps each tensor type to its element size in bytes.
var dtypeSizes = map[string]int{"F64": 8, "F32": 4, "F16": 2, "BF16": 2,
	"I64": 8, "I32": 4, "I16": 2, "I8": 1, "U8": 1, "BOOL": 1}

// ToFloat32 maps each floating-point tensor type to a function that appends a tensor's values as
// float32.
var ToFloat32 = map[string]func(to []float32, body []byte) []float32{
	"F32": func(to []float32, body []byte) []float32 { return append(to, raw.Floats(body)...) },
	"F64": decoderOf(8, func(b []byte) float32 {
		return float32(math.Float64frombits(binary.LittleEndian.Uint64(b)))
	}),
	"F16": decoderOf(2, func(b []byte) float32 {
		return float32(float16.Decode(binary.LittleEndian.Uint16(b)))
	}),
	"BF16": decoderOf(2, func(b []byte) float32 {
		return math.Float32frombits(uint32(binary.LittleEndian.Uint16(b)) << 16)
	}),
}

func decoderOf(size int, read func([]byte) float32) func([]float32, []byte) []float32 {
	return func(to []float32, body []byte) []float32 {
		to = slices.Grow(to, len(body)/size)
		for b := range slices.Chunk(body, size) {
			to = append(to, read(b))
		}
		return to
	}
}

// FromFloat32 maps the tensor types F64, F16 and BF16 to a function that appends a finite float32
// in that type. The functions round to nearest, with ties to even.
var FromFloat32 = map[string]func(to []byte, v float32) []byte{
	"F64": func(to []byte, v float32) []byte {
		return binary.LittleEndian.AppendUint64(to, math.Float64bits(float64(v)))
	},
	"F16": func(to []byte, v float32) []byte {
		return binary.LittleEndian.AppendUint16(to, float16.Encode(v))
	},
	"BF16": func(to []byte, v float32) []byte {
		bits := math.Float32bits(v)
		return binary.LittleEndian.AppendUint16(to, uint16((bits+0x7fff+bits>>16&1)>>16))
	},
}

// TensorBytes returns a tensor's bytes if it has the given type and shape.
func TensorBytes(ts map[string]Tensor, name, dtype string, shape ...int) ([]byte, error) {
	t, ok := ts[name]
	if !ok || t.DType != dtype || !slices.Equal(t.Shape, shape) {
		return nil, fmt.Errorf("tensor %s is %s %v; expected %s %v", name, t.DType, t.Shape, dtype, shape)
	}
	return t.Body, nil
}
