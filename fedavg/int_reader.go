package fedavg

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/encoding/intcodec"
)

// blockLength is the number of integers of a vector that are read or written at a time.
const blockLength = 2 * entropy.Block

// intReader reads a list of integers block by block. It expects the format of writeInts, unless
// decode is set.
type intReader[T codec.Int] struct {
	r             *canon.Reader
	length, width int
	read          int
	// lastBits is an upper bound on the magnitudes of the integers in the most recently read block.
	// allBits is the same bound for all blocks read so far. Both are bitwise ORs of the integers,
	// as computed by intcodec.Unpack.
	lastBits, allBits uint64
	// decode, if set, replaces the default decoding. It reads one block of integers from r, and
	// returns a bound on their magnitudes, which is stored in lastBits.
	decode func(block []T) uint64
}

func newIntReader[T codec.Int](r *canon.Reader) *intReader[T] {
	v := &intReader[T]{r: r, length: r.Len(1)}
	if v.length == 0 {
		return v
	}
	if b := r.Next(1); len(b) == 1 {
		v.width = int(b[0])
	}
	if v.width < 1 || v.width > 8 {
		r.Fail("invalid integer width %d", v.width)
	} else if v.length > r.Left()/v.width {
		r.Fail("the input is truncated")
	}
	if r.Err() != nil {
		v.length = 0
	}
	return v
}

// next reads as many integers as fit in block. The result is empty at the end of the list and after
// an error.
func (v *intReader[T]) next(block []T) []T {
	block = block[:min(len(block), v.length-v.read)]
	if v.decode != nil && len(block) > 0 {
		v.lastBits, v.read = v.decode(block), v.read+len(block)
		if v.r.Err() != nil {
			return nil
		}
		return block
	}
	body := v.r.Next(len(block) * v.width)
	if len(body) == 0 {
		return nil
	}
	v.lastBits = intcodec.Unpack(block, body, v.width)
	v.allBits |= v.lastBits
	if v.read += len(block); v.read == v.length {
		if err := intcodec.CheckWidth[T](v.width, v.allBits); err != nil {
			v.r.Fail("%v", err)
		}
	}
	return block
}

// skipBlocks skips blocks of integers without decoding them. It stops at the first block that may
// have a value outside ±bound, judging by the integers' encoded width or their bitwise OR. It never
// skips the list's final block.
func (v *intReader[T]) skipBlocks(bound int64) {
	for v.decode == nil && v.length-v.read > blockLength && v.r.Err() == nil {
		switch {
		case v.width == 4:
			bits := intcodec.BitUnion(v.r.Peek(4 * blockLength))
			if bits >= uint64(bound) {
				return
			}
			v.allBits |= bits
		case v.width > 4 || 1<<(8*v.width-1) > bound || intcodec.CheckWidth[T](v.width, v.allBits) != nil:
			return
		}
		v.r.Next(blockLength * v.width)
		v.read += blockLength
	}
}

// blocks yields the remaining integers one block at a time, together with the index of each block's
// first integer. It uses the given slice as its buffer.
func (v *intReader[T]) blocks(block []T) iter.Seq2[int, []T] {
	return func(yield func(int, []T) bool) {
		for q := v.next(block); len(q) > 0 && yield(v.read-len(q), q); {
			q = v.next(block)
		}
	}
}

// within reports whether all values in the most recently read block are known to be within ±bound.
// The test is conservative, so false does not mean that a value is out of range.
func (v *intReader[T]) within(bound int64) bool { return bound > 0 && v.lastBits < uint64(bound) }

// buffered loads the whole list into memory and returns a second, independent reader for it. It
// must be called before any integer is read.
func (v *intReader[T]) buffered() *intReader[T] {
	body := make([]byte, v.length*v.width)
	_, _ = io.ReadFull(v.r, body) // The error can be ignored here, because v.r records it.
	second := *v
	v.r, second.r = canon.NewReader(body), canon.NewReader(body)
	return &second
}

// WriteTo writes the same bytes that Encode returns, but streams them in chunks.
func (s *Sum) WriteTo(to io.Writer) (n int64, err error) {
	write := func(b []byte) {
		if err == nil {
			var k int
			k, err = to.Write(b)
			n += int64(k)
		}
	}
	write(s.encode(func(w *canon.Writer) {
		w.Uint(uint64(len(s.Vectors)))
		for _, v := range s.Vectors {
			w.Uint(uint64(len(v)))
			if len(v) == 0 {
				continue
			}
			width := codec.Width(v)
			write(append(w.Buf, byte(width)))
			for block := range slices.Chunk(v, blockLength) {
				w.Buf = codec.PackWidth(w.Buf[:0], block, width)
				write(w.Buf[1:])
			}
			w.Buf = w.Buf[:0]
		}
		if s.Tiles == nil {
			return
		}
		write(w.Buf)
		w.Buf = w.Buf[:0]
		if err == nil {
			var k int64
			k, err = s.Tiles.WriteTo(to)
			n += k
		}
	}))
	return n, err
}

// MergeFrom reads an encoded sum of the given size in bytes, and adds it to s as it reads. It is
// equivalent to DecodeSum followed by Merge, but does not hold a second sum in memory. After an
// error, s may be partially updated and must be discarded.
func (s *Sum) MergeFrom(from io.Reader, size int64) error {
	r := canon.NewStream(from, size, maxNonVectorBytes(len(s.Scalars), len(s.Evaluations)))
	o, err := readSum(r, func(o *Sum) {
		if o.Vectors = make([][]int64, readParts(r)); len(o.Vectors) != len(s.Vectors) {
			r.Fail("got %d vectors; expected %d", len(o.Vectors), len(s.Vectors))
		}
		for i, v := range s.Vectors {
			if err := mergeVector(v, newIntReader[int64](r), o.Weight*MaxQ); err != nil {
				r.Fail("vector %d %v", i, err)
			}
		}
		if s.Tiles != nil {
			if err := s.Tiles.MergeFrom(r); err != nil {
				r.Fail("%v", err)
			}
		}
	})
	if err != nil {
		return err
	}
	if err := o.check(lengths(s.Vectors)); err != nil {
		return fmt.Errorf("decode sum: %w", err)
	}
	return s.withoutVectors(func() error { return s.Merge(o) })
}

// mergeVector adds the integers from v to sum. It fails if one of them is outside ±bound.
func mergeVector(sum []int64, v *intReader[int64], bound int64) error {
	if v.length != len(sum) {
		return fmt.Errorf("has length %d; expected %d", v.length, len(sum))
	}
	for at, q := range v.blocks(make([]int64, min(blockLength, len(sum)))) {
		if !v.within(bound) && !allWithin(q, bound) {
			return errors.New("has a coordinate outside ±weight·2^23")
		}
		acc := sum[at:][:len(q)]
		for i, x := range q {
			acc[i] += x
		}
	}
	return nil
}
