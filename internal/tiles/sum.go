package tiles

import (
	"encoding/binary"
	"errors"
	"io"
	"math/bits"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/parallel"
)

// Sum is the exact weighted sum of the tiles of several updates. Its value and its encoding do not
// depend on the order or grouping of the updates. It needs 8 bytes per value, and 24 in a tile
// whose terms differ by a factor of more than about a million.
//
// A Sum is not safe for concurrent use, except that Mean and WriteTo only read it. After an error,
// it may hold part of an update.
type Sum struct{ totals []total }

// NewSum returns an empty sum of the given number of tiles.
func NewSum(count int) *Sum { return &Sum{make([]total, count)} }

// NewSum is like the function NewSum for the plan's tiles. It allocates their memory at once, which
// costs the operating system much less than doing so tile by tile.
func (p *Plan) NewSum() *Sum {
	s := NewSum(p.Count())
	all := memory.Make[int64](p.vectors * p.Len())
	for i := range s.totals {
		n := p.Tile(i).Len()
		s.totals[i] = total{length: n, ints: all[:n:n]}
		all = all[n:]
	}
	return s
}

// Count returns the number of tiles.
func (s *Sum) Count() int { return len(s.totals) }

var errOtherTiles = errors.New("the tiles do not match those of the sum")

// tile returns tile i for adding the given number of values.
func (s *Sum) tile(i, length int) (*total, error) {
	if i >= len(s.totals) || s.totals[i].length != 0 && s.totals[i].length != length {
		return nil, errOtherTiles
	}
	s.totals[i].length = length
	return &s.totals[i], nil
}

// Add adds chunks of Plan.Round, times a positive weight. The first of them is for tile `first`.
func (s *Sum) Add(first int, chunks [][]byte, weight int64) error {
	return s.AddChecked(nil, first, chunks, weight)
}

// AddChecked is like Add, but also validates the chunks as Plan.Check does, unless p is nil.
func (s *Sum) AddChecked(p *Plan, first int, chunks [][]byte, weight int64) error {
	return parallel.For(len(chunks), &scratches, func(i int, buffers *scratch) error {
		d, err := buffers.decode(chunks[i])
		if err == nil && p != nil {
			err = p.checkTile(first+i, d)
		}
		if err != nil {
			return err
		}
		t, err := s.tile(first+i, d.length)
		switch {
		case err != nil:
			return err
		case d.mantissas != nil:
			t.addExact(d.mantissas, d.exponents, uint64(weight))
		case !raw.IsZero(d.ints):
			addInts(t, d.ints, d.top, uint64(weight*d.factor), d.exponent)
		}
		return nil
	})
}

// Merge adds another sum of the same tiles.
func (s *Sum) Merge(o *Sum) error {
	if len(o.totals) != len(s.totals) {
		return errOtherTiles
	}
	return parallel.For(len(s.totals), &scratches, func(i int, _ *scratch) error {
		if o.totals[i].length == 0 {
			return nil
		}
		t, err := s.tile(i, o.totals[i].length)
		if err == nil {
			t.merge(&o.totals[i])
		}
		return err
	})
}

// Clear empties the sum, and keeps most of its memory.
func (s *Sum) Clear() {
	for i, t := range s.totals {
		clear(t.ints)
		s.totals[i] = total{length: t.length, ints: t.ints}
	}
}

// Mean writes tile i, divided by the total weight, to dst. dst must have the tile's length.
func (s *Sum) Mean(i int, weight int64, dst []float64) { s.totals[i].mean(float64(weight), dst) }

// Forms of a tile in an encoded sum. A tile of zeros is empty.
const (
	formInts = 1 // the length, an exponent, and integers of the smallest width
	formWide = 2 // the length, and three words per value
)

// Batch is the number of tiles that a reader or writer of a stream holds in memory at a time.
const Batch = 64

// WriteTo writes the sum's canonical encoding: each tile's size in bytes, and then the tile.
func (s *Sum) WriteTo(w io.Writer) (written int64, _ error) {
	encoded := make([][]byte, min(Batch, len(s.totals)))
	for first := 0; first < len(s.totals); first += Batch {
		batch := encoded[:min(Batch, len(s.totals)-first)]
		_ = parallel.For(len(batch), &scratches, func(i int, buffers *scratch) error {
			buffers.bytes = s.totals[first+i].append(buffers.bytes[:0], buffers)
			batch[i] = binary.AppendUvarint(batch[i][:0], uint64(len(buffers.bytes)))
			batch[i] = append(batch[i], buffers.bytes...)
			return nil
		})
		for _, b := range batch {
			n, err := w.Write(b)
			written += int64(n)
			if err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

func (t *total) append(b []byte, s *scratch) []byte {
	q, exponent, fits := t.reduced(s.longs[:])
	if fits && q == nil {
		return b
	}
	b = binary.AppendUvarint(b, uint64(t.length))
	if fits {
		b = binary.AppendVarint(append(b, formInts), int64(exponent))
		return codec.PackInts(b, q)
	}
	b = append(b, formWide)
	for _, w := range t.wides {
		for _, word := range w {
			b = binary.LittleEndian.AppendUint64(b, word)
		}
	}
	return b
}

// MergeFrom adds a sum of the same tiles in the encoding of WriteTo.
func (s *Sum) MergeFrom(r *canon.Reader) error {
	return ReadBatches(r, len(s.totals), 16+24*Size, func(first int, batch [][]byte) error {
		return parallel.For(len(batch), &scratches, func(i int, buffers *scratch) error {
			if len(batch[i]) == 0 {
				return nil
			}
			return s.mergeEncoded(first+i, canon.NewReader(batch[i]), buffers)
		})
	})
}

func (s *Sum) mergeEncoded(i int, r *canon.Reader, buffers *scratch) error {
	length := r.Uint()
	form := r.Uint()
	if length < 1 || length > Size {
		return errChunk
	}
	t, err := s.tile(i, int(length))
	if err != nil {
		return err
	}
	if form == formWide && r.Left() == 24*t.length {
		t.widen()
		le := binary.LittleEndian
		for k := range t.wides {
			b := r.Next(24)
			t.wides[k].merge(wide{le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:])})
		}
		return nil
	}
	exponent := r.Int()
	width := r.Uint()
	if form != formInts || width < 1 || width > 8 || r.Left() != int(width)*t.length {
		return errChunk
	}
	q := buffers.longs[:t.length]
	top := intcodec.Unpack(q, r.Next(r.Left()), int(width)) + 1
	if exponent < finestExponent || exponent > maxSumExponent-int64(bits.Len64(top)) {
		return errChunk
	}
	addInts(t, q, top, 1, int(exponent))
	return nil
}

// maxSumExponent bounds the magnitude of a value that a wide integer can hold.
const maxSumExponent = 191 + finestExponent

// ReadBatches reads `count` byte strings of at most `limit` bytes, each preceded by its size. It
// passes them to `use` in batches, which are valid until `use` returns.
func ReadBatches(
	r *canon.Reader, count, limit int, use func(first int, batch [][]byte) error,
) error {
	buffers := make([][]byte, min(Batch, count))
	for first := 0; first < count; first += Batch {
		batch := buffers[:min(Batch, count-first)]
		for i := range batch {
			size := r.Len(1)
			if size > limit {
				r.Fail("a tile has %d bytes; expected at most %d", size, limit)
			}
			batch[i] = append(batch[i][:0], r.Next(size)...)
		}
		if r.Err() != nil {
			return r.Err()
		}
		if err := use(first, batch); err != nil {
			return err
		}
	}
	return nil
}
