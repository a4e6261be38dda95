package parquet

import (
	"encoding/binary"
	"math"

	"choir.example/internal/data/readers/grid"

	"github.com/parquet-go/parquet-go/format"
)

// values is an iterator that returns the next value of a page. The value is valid until the next
// call. Values are decoded on demand, so a long run of repeated values is never expanded in memory.
// See Encodings.md in apache/parquet-format.
type values func() (value, error)

// values returns an iterator over a page that is not dictionary-encoded.
func (f *field) values(encoding format.Encoding, page []byte, entries int) (values, error) {
	switch t := f.element.Type.V; {
	case encoding == format.Plain && t == format.Boolean:
		all := packed{src: page, width: 1}
		return func() (value, error) {
			bit, err := all.next()
			return value{n: int64(bit)}, err
		}, nil
	case encoding == format.Plain:
		return f.plain(page), nil
	case encoding == format.RLE && t == format.Boolean:
		// Ignore the error from levels. If there is one, the iterator fails on its first value.
		all, _, _ := levels(page, 1, encoding)
		return func() (value, error) {
			bit, err := all.next()
			return value{n: int64(bit)}, err
		}, nil
	case encoding == format.ByteStreamSplit && f.width > 0:
		return f.split(page), nil
	case encoding == format.DeltaBinaryPacked && (t == format.Int32 || t == format.Int64):
		all := newDeltas(page, entries)
		return func() (value, error) {
			n, err := all.next()
			if t == format.Int32 {
				n = int64(int32(n))
			}
			return value{n: n}, err
		}, nil
	case encoding == format.DeltaLengthByteArray && t == format.ByteArray:
		return lengthsFirst(page, entries), nil
	case encoding == format.DeltaByteArray &&
		(t == format.ByteArray || t == format.FixedLenByteArray):
		return prefixed(page, entries, f.width), nil
	}
	return nil, unknownEncoding(encoding)
}

func (f *field) plain(page []byte) values {
	return func() (v value, err error) {
		if f.width == 0 {
			v.b, page, err = cutSized(page)
			return v, err
		}
		if v.b, page, err = cut(page, int64(f.width)); err != nil {
			return v, err
		}
		return f.fixed(v.b), nil
	}
}

// fixed decodes one value of a fixed-width field.
func (f *field) fixed(b []byte) value {
	switch f.element.Type.V {
	case format.Int32, format.Float:
		return value{n: int64(int32(binary.LittleEndian.Uint32(b)))}
	case format.Int64, format.Double:
		return value{n: int64(binary.LittleEndian.Uint64(b))}
	}
	return value{b: b}
}

// split decodes BYTE_STREAM_SPLIT, which stores the first byte of every value, then the second byte
// of every value, and so on.
func (f *field) split(page []byte) values {
	n, i := len(page)/f.width, 0
	var b []byte
	return func() (value, error) {
		if i == n {
			return value{}, grid.ErrDamaged
		}
		b = b[:0]
		for k := range f.width {
			b = append(b, page[k*n+i])
		}
		i++
		return f.fixed(b), nil
	}
}

// lengthsFirst decodes DELTA_LENGTH_BYTE_ARRAY, which stores the lengths of all strings followed by
// the strings.
func lengthsFirst(page []byte, entries int) values {
	lengths := newDeltas(page, entries)
	texts := lengths.after()
	return func() (v value, err error) {
		n, err := lengths.next()
		if err == nil {
			v.b, texts, err = cut(texts, int64(int32(n)))
		}
		return v, err
	}
}

// prefixed decodes DELTA_BYTE_ARRAY, in which each string shares a prefix with the previous one. If
// width is positive, every string must have that length.
func prefixed(page []byte, entries, width int) values {
	shared := newDeltas(page, entries)
	suffixes := lengthsFirst(shared.after(), entries)
	var last []byte
	return func() (value, error) {
		n, err := shared.next()
		if err == nil {
			last, _, err = cut(last, int64(int32(n)))
		}
		suffix, lacking := suffixes()
		last = append(last, suffix.b...)
		if err != nil || lacking != nil || width > 0 && len(last) != width {
			return value{}, grid.ErrDamaged
		}
		return value{b: last}, nil
	}
}

// packed reads bit-packed integers of up to 64 bits, least significant bit first.
type packed struct {
	src   []byte
	width int
	bit   int // bit offset within src[0]
}

func (p *packed) next() (n uint64, err error) {
	if end := uint(p.bit + p.width); end < 64 && len(p.src) >= 8 { // one load holds all bits
		n = binary.LittleEndian.Uint64(p.src) & (1<<end - 1) >> uint(p.bit)
		p.src, p.bit = p.src[end/8:], int(end%8)
		return n, nil
	}
	for got := 0; got < p.width; {
		if len(p.src) == 0 {
			return 0, grid.ErrDamaged
		}
		take := min(8-p.bit, p.width-got)
		n |= uint64(p.src[0]) >> p.bit & (1<<take - 1) << got
		if got, p.bit = got+take, p.bit+take; p.bit == 8 {
			p.src, p.bit = p.src[1:], 0
		}
	}
	return n, nil
}

// runs decodes Parquet's RLE/bit-packing hybrid encoding of small integers.
type runs struct {
	src    []byte
	width  int    // bits per value
	left   int64  // number of values left in the current run
	same   uint32 // the repeated value, in an RLE run
	packed packed // the values, in a bit-packed run
}

func (r *runs) next() (uint32, error) {
	for r.left == 0 {
		if err := r.nextRun(); err != nil {
			return 0, err
		}
	}
	r.left--
	if r.packed.width == 0 {
		return r.same, nil
	}
	n, err := r.packed.next()
	return uint32(n), err
}

func (r *runs) nextRun() error {
	head, n := binary.Uvarint(r.src)
	if n <= 0 || r.width > 32 || head > math.MaxUint32 {
		return grid.ErrDamaged
	}
	rest, count := r.src[n:], int64(head>>1)
	// An odd header starts a bit-packed run, which consists of groups of eight values. Some writers
	// truncate the last group.
	if head&1 == 1 {
		end := min(count*int64(r.width), int64(len(rest)))
		r.left, r.same = 8*count, 0
		r.packed, r.src = packed{src: rest[:end], width: r.width}, rest[end:]
		return nil
	}
	one := packed{src: rest, width: (r.width + 7) / 8 * 8}
	same, err := one.next()
	r.left, r.same, r.packed, r.src = count, uint32(same), packed{}, one.src
	return err
}

// deltas decodes DELTA_BINARY_PACKED, which stores the differences between integers in blocks of
// miniblocks.
type deltas struct {
	src         []byte
	left        int64 // number of values left; 0 after an error
	minis, each int64 // miniblocks per block, and values per miniblock
	last        int64
	begun       bool
	minDelta    int64  // smallest difference in the block
	widths      []byte // bit widths of the block's remaining miniblocks
	mini        packed
	inMini      int64 // number of values left in the current miniblock
}

// newDeltas parses the header of a delta-encoded sequence, which may declare at most limit values.
// If the header is invalid, the first call of next fails.
func newDeltas(page []byte, limit int) deltas {
	var head [3]int64 // values per block, miniblocks per block, total values
	for i := range head {
		x, n := binary.Uvarint(page)
		if n <= 0 || x > math.MaxInt32 {
			return deltas{}
		}
		head[i], page = int64(x), page[n:]
	}
	first, n := binary.Varint(page)
	if n <= 0 || head[0] == 0 || head[1] == 0 || head[0]%(8*head[1]) != 0 ||
		head[2] > int64(limit) {
		return deltas{}
	}
	return deltas{src: page[n:], left: head[2], minis: head[1], each: head[0] / head[1], last: first}
}

func (d *deltas) next() (int64, error) {
	if d.left == 0 || d.begun && d.inMini == 0 && !d.nextMini() {
		d.left, d.src = 0, nil
		return 0, grid.ErrDamaged
	}
	d.left--
	if !d.begun {
		d.begun = true
		return d.last, nil
	}
	n, err := d.mini.next()
	d.last, d.inMini = d.last+d.minDelta+int64(n), d.inMini-1
	return d.last, err
}

func (d *deltas) nextMini() (ok bool) {
	if len(d.widths) == 0 {
		minDelta, n := binary.Varint(d.src)
		if n <= 0 || d.minis > int64(len(d.src)-n) {
			return false
		}
		d.minDelta, d.widths, d.src = minDelta, d.src[n:][:d.minis], d.src[n:][d.minis:]
	}
	width := int(d.widths[0])
	end := min(d.each/8*int64(width), int64(len(d.src)))
	d.mini, d.inMini = packed{src: d.src[:end], width: width}, d.each
	d.widths, d.src = d.widths[1:], d.src[end:]
	return width <= 64
}

// after returns the bytes that follow the encoded values, without advancing d.
func (d *deltas) after() []byte {
	rest := *d
	for rest.left--; rest.left > 0; rest.left -= rest.each {
		if !rest.nextMini() {
			return nil
		}
	}
	return rest.src
}
