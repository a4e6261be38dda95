package secagg

import (
	"fmt"
	"iter"
	"math"
)

// Section is a run of numbers of one width. They add up modulo 2^Bits, so Bits must hold the sum
// of all sharers' numbers. A sum that wraps is detected, and is lost.
type Section struct {
	Length int
	Bits   int  // 1 to 64
	Signed bool // two's complement; unsigned numbers of 64 bits are cast to and from int64
	// whether only the sum must fit, and each input is sent modulo 2^Bits
	Modular bool
}

// Layout is the shape of an input. Every member must compute the same one by itself, from public
// facts alone: lengths and widths are not hidden.
type Layout struct {
	Cipher   Cipher
	Sections []Section
}

// Input writes the numbers of a section, from an offset on, into dst, which holds zeros. It is
// called once for each number, in order, with at most 4,096 numbers at a time.
type Input func(section, offset int, dst []int64) error

const sectionSize = 4 + 1 + 1

// Size returns the bytes of a masked input or an encoded Sum, or 0 if the layout is invalid.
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

// size returns the bytes of a packed section, which fills whole words.
func (s Section) size() int { return int(packedSize(s.Length, s.Bits)) }

func packedSize(length, bits int) int64 { return (int64(length)*int64(bits) + 63) / 64 * 8 }

func (l Layout) check() error {
	if err := l.Cipher.check(); err != nil {
		return err
	}
	size := int64(l.headerSize())
	for i, s := range l.Sections {
		if s.Bits < 1 || s.Bits > 64 || s.Length < 0 || s.Length > math.MaxInt32 {
			return fmt.Errorf("section %d has %d numbers of %d bits", i, s.Length, s.Bits)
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
			flag(s.Signed)|flag(s.Modular)<<1)
	}
	return b
}

func (r *reader) layout() Layout {
	l := Layout{Cipher: Cipher(r.byte()), Sections: make([]Section, r.count(4, sectionSize))}
	for i := range l.Sections {
		length, bits, flags := int(r.uint(4)), r.byte(), r.byte()
		r.require(flags <= 3)
		l.Sections[i] = Section{length, bits, flags&1 != 0, flags&2 != 0}
	}
	r.require(l.check() == nil)
	return l
}

// chunkLength is the numbers that are worked on at a time: few enough to stay in the first-level
// cache while all masks are added. It is a power of two, and a full chunk fills whole words.
const chunkLength = 1024

// A chunk is a part of a section, itself described as a section.
type chunk struct {
	Section
	section, offset int
	from, to        int // its bytes among the packed sections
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
