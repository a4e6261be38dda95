// Package raw shows numbers as their bytes and bytes as numbers, without a copy. Large models need
// that. Files are little-endian, as are all processors that choir is built for.
package raw

import (
	"slices"
	"unsafe"
)

// Bytes returns the memory of x.
func Bytes[T float32 | int8](x []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(x))), int(unsafe.Sizeof(x[0]))*len(x))
}

// Floats returns b as numbers. It shares b's memory unless that is not aligned.
func Floats(b []byte) []float32 {
	if uintptr(unsafe.Pointer(unsafe.SliceData(b)))%4 != 0 {
		b = slices.Clone(b)
	}
	return unsafe.Slice((*float32)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/4)
}

// Ints returns the memory of x for integers.
func Ints(x []float32) []int32 {
	return unsafe.Slice((*int32)(unsafe.Pointer(unsafe.SliceData(x))), len(x))
}
