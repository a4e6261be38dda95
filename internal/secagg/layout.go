package secagg

import (
	"fmt"
	"iter"
	"math"
)

// Section is a sequence of integers of the same bit width. They are added modulo 2^Bits, so Bits
// must be large enough for the sum over all sharers. A sum that overflows is detected, but cannot
// be recovered.
type Section struct {
	Length int
	Bits   int // width of each value, from 1 to 64
	// Signed is true if the values are signed (two's complement). Values are always passed as
	// int64, so the caller must cast unsigned 64-bit values.
	Signed bool
	// Modular allows a node's own values to exceed the section's bit width (Bits). They are then
	// sent modulo 2^Bits. The sum over all nodes must still fit in that width.
	Modular bool
	// Tile masks the section independently of the others; see tile.go. A tile is signed, and has at
	// most MaxTile values.
	Tile bool
}

// Layout describes the shape of the vector that a node masks: the number of values in each section
// and their bit width. Every member must independently compute the same layout. Masking does not
// hide the layout, so it must depend only on public information.
type Layout struct {
	Cipher   Cipher
	Sections []Section
}

// Input is a callback that supplies the values that a node masks. It fills dst with the values of
// the given section, starting at the given offset. dst is zeroed beforehand, and each value is
// requested exactly once. Tiles are requested first, whole and concurrently. The other sections
// follow in order, at most 4,096 values at a time.
type Input func(section, offset int, dst []int64) error

const sectionSize = 4 + 1 + 1

// Size returns the size in bytes of a masked input or an encoded Sum, or 0 if the layout is
// invalid.
func (l Layout) Size() int {
	if l.check() != nil {
		return 0
	}
	return l.headerSize() + l.dataSize()
}

func (l Layout) headerSize() int { return 1 + 32 + 8 + 8 + 1 + 4 + len(l.Sections)*sectionSize }

func (l Layout) dataSize() (size int) {
	for _, s := range l.Sections {
		size += s.size()
	}
	return size
}

// size returns the size in bytes of the packed section, rounded up to whole 64-bit words.
func (s Section) size() int { return int(packedSize(s.Length, s.Bits)) }

func packedSize(length, bits int) int64 { return (int64(length)*int64(bits) + 63) / 64 * 8 }

func (l Layout) check() error {
	if err := l.Cipher.check(); err != nil {
		return err
	}
	size := int64(l.headerSize())
	for i, s := range l.Sections {
		if s.Bits < 1 || s.Bits > 64 || s.Length < 0 || s.Length > math.MaxInt32 {
			return fmt.Errorf("section %d has %d values of %d bits; expected 0 to 2^31-1 values of 1 "+
				"to 64 bits", i, s.Length, s.Bits)
		}
		if s.Tile && (!s.Signed || s.Length > MaxTile) {
			return fmt.Errorf("section %d is a tile, so it must be signed and have at most %d values",
				i, MaxTile)
		}
		if size += packedSize(s.Length, s.Bits); size > math.MaxInt32 {
			return fmt.Errorf("a masked input would exceed 2 GiB at section %d", i)
		}
	}
	return nil
}

func (l Layout) append(b []byte) []byte {
	b = le.AppendUint32(append(b, byte(l.Cipher)), uint32(len(l.Sections)))
	for _, s := range l.Sections {
		b = append(le.AppendUint32(b, uint32(s.Length)), byte(s.Bits),
			flag(s.Signed)|flag(s.Modular)<<1|flag(s.Tile)<<2)
	}
	return b
}

func (r *reader) layout() Layout {
	l := Layout{Cipher: Cipher(r.byte()), Sections: make([]Section, r.count(4, sectionSize))}
	for i := range l.Sections {
		length, bits, flags := int(r.uint(4)), r.byte(), r.byte()
		r.require(flags <= 7)
		l.Sections[i] = Section{length, bits, flags&1 != 0, flags&2 != 0, flags&4 != 0}
	}
	r.require(l.check() == nil)
	return l
}

// chunkLength is the number of values that are processed at a time, few enough to stay in the L1
// cache while all masks are added. It is a power of two, and a full chunk fills whole 64-bit words.
const chunkLength = 1024

// A chunk is a run of up to chunkLength consecutive values from one section of an input. The Length
// of the embedded Section is that of the chunk, not of the whole section.
type chunk struct {
	Section
	section, offset int
	from, to        int // the chunk's byte range in the packed data
}

func (l Layout) chunks() iter.Seq[chunk] {
	return func(yield func(chunk) bool) {
		var c chunk
		for i, s := range l.Sections {
			for offset := 0; offset < s.Length; offset += c.Length {
				c = chunk{Section: s, section: i, offset: offset, from: c.to}
				c.Length = min(chunkLength, s.Length-offset)
				c.to = c.from + c.size()
				if !yield(c) {
					return
				}
			}
		}
	}
}
