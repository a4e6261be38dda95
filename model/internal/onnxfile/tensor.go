package onnxfile

import (
	"encoding/binary"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Type is the type of a tensor's elements, numbered as in onnx.proto.
type Type int64

// The supported element types.
const (
	Float    Type = 1
	Uint8    Type = 2
	Int8     Type = 3
	Uint16   Type = 4
	Int16    Type = 5
	Int32    Type = 6
	Int64    Type = 7
	String   Type = 8
	Bool     Type = 9
	Float16  Type = 10
	Double   Type = 11
	BFloat16 Type = 16
)

// elementSizes maps each type to the size of one element in bytes.
var elementSizes = map[Type]int{Float: 4, Uint8: 1, Int8: 1, Uint16: 2, Int16: 2, Int32: 4,
	Int64: 8,
	Bool:  1, Float16: 2, Double: 8, BFloat16: 2}

// IsFloat reports whether elements of the type are floating-point numbers.
func (t Type) IsFloat() bool { return t == Float || t == Double || t == Float16 || t == BFloat16 }

// A Tensor is a constant. Its elements are stored in row-major order in the slice that matches its
// type, and their number always matches Shape.
type Tensor struct {
	Type    Type
	Shape   []int
	Floats  []float32 // elements of any floating-point type, rounded to float32
	Doubles []float64 // exact elements of a Double tensor, in addition to Floats
	Ints    []int64   // elements of an integer or boolean tensor
	Strings []string
}

// Len returns the number of elements.
func (t *Tensor) Len() int { return len(t.Floats) + len(t.Ints) + len(t.Strings) }

// Dequantised returns the tensor's integers multiplied by scales, which has one scale per index
// along axis. It returns nil if scales is nil or does not match the shape.
func (t *Tensor) Dequantised(scales *Tensor, axis int64) []float32 {
	if scales == nil || len(t.Ints) == 0 || axis < 0 || axis >= int64(len(t.Shape)) ||
		len(scales.Floats) != t.Shape[axis] {
		return nil
	}
	values, stride := make([]float32, len(t.Ints)), 1
	for _, n := range t.Shape[axis+1:] {
		stride *= n
	}
	for i, q := range t.Ints {
		values[i] = float32(q) * scales.Floats[i/stride%len(scales.Floats)]
	}
	return values
}

func (r *reader) tensor(b []byte) (name string, t *Tensor) {
	t = &Tensor{}
	var dims []int64
	var raw []byte
	var external bool
	where := map[string]string{}
	for f := range r.message("TensorProto", b) {
		switch f.number {
		case 1:
			dims = r.ints(dims, f)
		case 2:
			t.Type = Type(r.int(f))
		case 4:
			raw = r.fixed(raw, f, protowire.Fixed32Type)
		case 5, 7:
			t.Ints = r.ints(t.Ints, f)
		case 6:
			t.Strings = append(t.Strings, r.string(f))
		case 8:
			name = r.string(f)
		case 9:
			raw = r.bytes(f)
			// Limit the slice's capacity, so that appending to it cannot overwrite the file's
			// bytes.
			raw = raw[:len(raw):len(raw)]
		case 10:
			raw = r.fixed(raw, f, protowire.Fixed64Type)
		case 13:
			key, value := r.entry(r.bytes(f))
			where[key] = value
			r.checkCount(len(where), "properties")
		case 14:
			external = r.int(f) == 1
		}
	}
	if r.err != nil {
		return name, t
	}
	count := r.count(t, dims)
	if external && r.err == nil {
		raw = r.external(where, int64(count)*int64(elementSizes[t.Type]))
	}
	r.fill(t, raw, count)
	if r.err != nil {
		r.err = fmt.Errorf("tensor %.80q: %w", name, r.err)
	}
	return name, t
}

// count sets the shape of t, and returns the number of its elements.
func (r *reader) count(t *Tensor, dims []int64) int {
	if elementSizes[t.Type] == 0 && t.Type != String {
		r.fail(fmt.Errorf("elements of type %d are not supported; export the model in float32",
			t.Type))
	}
	if len(dims) > maxRank {
		r.fail(errMalformed)
		return 0
	}
	// A tensor with a zero-length axis has no elements, but its other axes must still obey the size
	// limit. The limit is therefore checked against a second product, `bound`, which counts a
	// zero-length axis as 1.
	count, bound := 1, 1
	for _, n := range dims {
		length := r.checkDim(n)
		t.Shape = append(t.Shape, length)
		bound = r.checkDim(int64(bound) * int64(max(length, 1)))
		count = min(count*length, bound)
	}
	return count
}

// fill decodes the raw bytes into the slice of t that matches its element type. It checks that the
// number of elements equals `count`.
func (r *reader) fill(t *Tensor, raw []byte, count int) {
	width := elementSizes[t.Type]
	if t.Type.IsFloat() && width == 2 && len(raw) == 0 { // 16-bit floats may be stored as integers
		for _, bits := range t.Ints {
			raw = binary.LittleEndian.AppendUint16(raw, uint16(bits))
		}
		t.Ints = nil
	}
	var whole bool
	switch {
	case t.Type == String:
		whole = len(t.Strings) == count && t.Len() == count && len(raw) == 0
	case len(raw) == 0 && !t.Type.IsFloat():
		whole = len(t.Ints) == count && t.Len() == count
	default:
		whole = int64(len(raw)) == int64(count)*int64(width) && t.Len() == 0
	}
	if !whole {
		r.fail(errMalformed)
	}
	if r.err == nil && len(raw) > 0 && (t.Type.IsFloat() || r.reserve(count)) {
		t.decode(raw)
	}
}

func (t *Tensor) decode(raw []byte) {
	switch width := elementSizes[t.Type]; t.Type {
	case Float:
		t.Floats = decode(raw, width, float32Of)
	case Float16:
		t.Floats = decode(raw, width, float16Of)
	case BFloat16:
		t.Floats = decode(raw, width, func(bits uint64) float32 { return float32Of(bits << 16) })
	case Double:
		t.Doubles = decode(raw, width, math.Float64frombits)
		t.Floats = decode(raw, width, func(bits uint64) float32 {
			return float32(math.Float64frombits(bits))
		})
	case Uint8, Uint16, Bool:
		t.Ints = decode(raw, width, func(bits uint64) int64 { return int64(bits) })
	default:
		spare := 64 - 8*width
		t.Ints = decode(raw, width, func(bits uint64) int64 { return int64(bits<<spare) >> spare })
	}
}

// decode converts raw little-endian data to a slice. Each element takes `width` bytes.
func decode[T any](raw []byte, width int, convert func(bits uint64) T) []T {
	if len(raw) == 0 {
		return nil
	}
	list := make([]T, len(raw)/width)
	for i := range list {
		var bits uint64
		for j, b := range raw[i*width : (i+1)*width] {
			bits |= uint64(b) << (8 * j)
		}
		list[i] = convert(bits)
	}
	return list
}

func float32Of(bits uint64) float32 { return math.Float32frombits(uint32(bits)) }

// float16Of converts an IEEE 754 half-precision (binary16) value to float32.
func float16Of(bits uint64) float32 {
	sign, exponent, fraction := bits>>15<<31, bits>>10&31, bits&1023
	switch exponent {
	case 0:
		return float32Of(sign | uint64(math.Float32bits(float32(fraction)/(1<<24))))
	case 31:
		return float32Of(sign | 255<<23 | fraction<<13)
	}
	return float32Of(sign | (exponent+112)<<23 | fraction<<13)
}
