// Package raw reinterprets slices of numbers as bytes, and bytes as numbers, without copying. This
// saves memory with large models. It assumes little-endian byte order, which choir's files and all
// supported processors use.
package raw

import (
	"bytes"
	"slices"
	"unsafe"
)

// Bytes reinterprets x as bytes. The result shares memory with x.
func Bytes[T float32 | int32 | int64 | int8](x []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(x))), int(unsafe.Sizeof(x[0]))*len(x))
}

// Floats reinterprets b as float32 values. The result shares memory with b, unless b is misaligned
// and has to be copied.
func Floats(b []byte) []float32 {
	if uintptr(unsafe.Pointer(unsafe.SliceData(b)))%4 != 0 {
		b = slices.Clone(b)
	}
	return unsafe.Slice((*float32)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/4)
}

// Ints reinterprets x as int32 values. The result shares memory with x.
func Ints(x []float32) []int32 {
	return unsafe.Slice((*int32)(unsafe.Pointer(unsafe.SliceData(x))), len(x))
}

// IsZero reports whether all bits of x are zero. It is many times as fast as a loop over x.
func IsZero[T float32 | int32 | int64](x []T) bool {
	// If the first block is zero and each block equals the one before it, all blocks are zero.
	var zeros [64]byte
	b := Bytes(x)
	n := min(len(b), len(zeros))
	return bytes.Equal(b[:n], zeros[:n]) && bytes.Equal(b[n:], b[:len(b)-n])
}
