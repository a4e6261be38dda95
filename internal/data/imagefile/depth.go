package imagefile

import (
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"math/bits"
	"slices"
)

// Many sensors fill only the lower 10, 12 or 14 bits of a 16-bit PNG. The number of bits in use is
// the depth. It says which value is white.

// White returns the largest sample of a depth.
func White(depth int) int { return 1<<depth - 1 }

// Depth returns the smallest usual depth above 8 that holds a sample.
func Depth(sample uint16) int { return max(10, (bits.Len16(sample)+1)/2*2) }

// DecodeDeep is like Decode for a depth above 8. It returns two bytes for each sample, the lower one
// first. It keeps the samples of a 16-bit file, and scales those of other files to the depth.
func (f *File) DecodeDeep(to Size, depth int) ([]byte, error) {
	out := make([]byte, 0, 2*to.Values())
	if !f.Has16Bits() {
		pixels, err := f.Decode(to)
		for _, p := range pixels {
			out = binary.LittleEndian.AppendUint16(out, uint16((int(p)*White(depth)+127)/255))
		}
		return out, err
	}
	samples, err := f.Decode16(to)
	for _, s := range samples {
		if int(s) > White(depth) {
			return nil, fmt.Errorf("the image uses %d bits, but the schema's image column has bits: %d; "+
				"scale the image down, or use a new table with bits: %[1]d", Depth(slices.Max(samples)), depth)
		}
		out = binary.LittleEndian.AppendUint16(out, s)
	}
	return out, err
}

// UnpackDeep is like Unpack for the result of DecodeDeep.
func UnpackDeep[T uint16 | float32](values []float64, into []T, factor T) {
	const perValue = Packed / 2
	for i := range into {
		into[i] = T(uint16(uint64(values[i/perValue])>>(16*(i%perValue)))) * factor
	}
}

// FolderDepth returns the depth of the 16-bit images in a directory tree, or 0 if there are none. It
// skips the files that it cannot read, because an import reports them.
func FolderDepth(dir fs.FS) (depth int) {
	_ = Each(dir, func(name string) error {
		if f := open16(dir, name); f != nil {
			if samples, err := f.Decode16(f.Size()); err == nil {
				depth = max(depth, Depth(slices.Max(samples)))
			}
		}
		if depth == 16 {
			return fs.SkipAll
		}
		return nil
	})
	return depth
}

// open16 returns nil unless a file is a 16-bit PNG. Of other files, it reads only the header.
func open16(dir fs.FS, name string) *File {
	const depthAt = 24
	if info, err := fs.Stat(dir, name); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := dir.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()
	head := make([]byte, depthAt+1)
	if _, err := io.ReadFull(file, head); err != nil || !has(head, 0, pngMagic) || head[depthAt] != 16 {
		return nil
	}
	rest, err := io.ReadAll(io.LimitReader(file, MaxBytes))
	if err != nil {
		return nil
	}
	f, _ := Open(append(head, rest...)) // nil after an error
	return f
}
