package intcodec

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
)

// Packed integers are stored consecutively in little-endian two's complement, all with the same
// number of bytes, as package codec writes them. A vector can be read in any number of chunks.

// Int is the type of integers that can be packed.
type Int interface{ ~int32 | ~int64 }

// CheckWidth validates `width`, the number of bytes per integer in a packed vector. It returns an
// error if fewer bytes would have been enough, or if an integer does not fit in T. `bits` must be
// the value that Unpack returned for the vector.
func CheckWidth[T Int](width int, bits uint64) error {
	if width > 1 && bits>>(8*(width-1)-1) == 0 {
		return fmt.Errorf("integers are encoded in %d bytes each; expected the smallest width that "+
			"holds them", width)
	}
	if narrow := T(1)<<31 < 0; narrow && bits>>31 != 0 {
		return fmt.Errorf("one of the %d-byte integers does not fit in 32 bits", width)
	}
	return nil
}

// BitUnion returns an upper bound on the magnitudes of the packed integers in `body`, without
// unpacking them. Unpack also returns such a bound. The two bounds have the same highest set bit,
// but their lower bits may differ. `body` must hold an even number of four-byte integers.
func BitUnion(body []byte) uint64 {
	// Bit i of edges is set if bits i and i+1 differ in some integer. The highest such position
	// shows where the sign extension starts.
	var edges uint64
	for ; len(body) >= 8; body = body[8:] {
		pair := binary.LittleEndian.Uint64(body)
		edges |= pair ^ pair>>1
	}
	return 1<<bits.Len64((edges|edges>>32)&math.MaxInt32) - 1
}

// Unpack reads len(v) integers of width bytes each into v. It returns the bitwise OR of all values,
// with negative values complemented first.
func Unpack[T Int](v []T, body []byte, width int) (bits uint64) {
	done := 0
	switch {
	case len(body) < 8:
	case width == 2:
		done = len(v) / 4 * 2
		bits = unpack2(v[:2*done], body)
	case width == 3:
		done = (len(body) - 8) / 6
		bits = unpack3(v[:2*done], body)
	case width == 4:
		done = len(v) / 2
		bits = unpack4(v[:2*done], body)
	}
	shift := 64 - 8*width
	i := 2 * done
	for ; i < len(v) && i*width+8 <= len(body); i++ {
		x := int64(binary.LittleEndian.Uint64(body[i*width:])<<(shift&63)) >> (shift & 63)
		bits |= uint64(x ^ x>>63)
		v[i] = T(x)
	}
	for ; i < len(v); i++ {
		var word [8]byte
		copy(word[:], body[i*width:min(i*width+8, len(body))])
		x := int64(binary.LittleEndian.Uint64(word[:])<<shift) >> shift
		bits |= uint64(x ^ x>>63)
		v[i] = T(x)
	}
	return bits
}

// unpack2 reads two-byte integers, four at a time.
func unpack2[T Int](v []T, body []byte) uint64 {
	var bits uint64
	for i := range len(v) / 4 {
		four := binary.LittleEndian.Uint64(body[8*i:])
		bits |= four ^ four>>15&0x0001_0001_0001_0001*0xffff
		q := v[4*i : 4*i+4 : 4*i+4]
		q[0], q[1], q[2], q[3] = T(int16(four)), T(int16(four>>16)), T(int16(four>>32)),
			T(int16(four>>48))
	}
	bits |= bits >> 32
	return uint64(uint16(bits | bits>>16))
}

// unpack3 reads an even number of three-byte integers, two at a time. Three bytes is the usual
// width of the values in a model update.
func unpack3[T Int](v []T, body []byte) uint64 {
	var bits uint32
	for i := range len(v) / 2 {
		pair := binary.LittleEndian.Uint64(body[6*i:])
		x, y := int32(pair<<8)>>8, int32(pair>>16)>>8
		bits |= uint32(x^x>>31) | uint32(y^y>>31)
		two := v[2*i : 2*i+2]
		two[0], two[1] = T(x), T(y)
	}
	return uint64(bits)
}

// unpack4 reads an even number of four-byte integers, two at a time.
func unpack4[T Int](v []T, body []byte) uint64 {
	var bits uint32
	for i := range len(v) / 2 {
		pair := binary.LittleEndian.Uint64(body[8*i:])
		x, y := int32(pair), int32(pair>>32)
		bits |= uint32(x^x>>31) | uint32(y^y>>31)
		two := v[2*i : 2*i+2]
		two[0], two[1] = T(x), T(y)
	}
	return uint64(bits)
}
