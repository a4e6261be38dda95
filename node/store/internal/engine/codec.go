package engine

import (
	"encoding/binary"
	"math"
	"slices"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/records"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/canon"
)

// The plaintext of a block starts with the number of rows. The columns follow in this order: split,
// arrival time, first-seen time, optional metadata (see hasFeedbackKeys), and the row values.
//
// A numeric column uses the narrowest encoding that is lossless. It starts with one of the
// constants below, which identifies that encoding and equals its number of bytes per row. Images
// and stored texts use the encodings formPixels and formTexts instead.
const (
	formConstant = 0 // all rows have the same value, stored once as a float64
	formByte     = 1 // one unsigned byte per row; 255 represents a missing value
	formShort    = 2 // one uint16 per row; 65535 represents a missing value
	formFloat32  = 4
	formFloat64  = 8
)

// Size limits of a block. They keep a Batch within the CPU cache, and bound the cost of changing
// one row. A row with more than maxBlockValues values gets its own block.
const (
	MaxBlockRows   = 1024
	maxBlockValues = 16 << 10
)

// rowsInBlock returns the maximum number of rows in a block. `width` is the number of values per
// row.
func rowsInBlock(width int) int { return max(1, min(MaxBlockRows, maxBlockValues/width)) }

// partCodes lists the splits. A block stores each row's split as an index into this list.
//
// The empty string marks a row whose split is not known yet. This happens because the split can
// depend on the file's digest, which is available only after the whole file has been read.
var partCodes = [...]Part{Train, Validation, Held, ""}

// code returns the index of p in partCodes, or -1 if p is unknown.
func (p Part) code() int { return slices.Index(partCodes[:], p) }

// encode encodes the rows as the plaintext of a block. The result is valid until b is used again.
func (b *Batch) encode(sh *Shape) []byte {
	out := binary.AppendUvarint(b.plain[:0], uint64(b.Len()))
	b.column = slices.Grow(b.column[:0], b.Len())[:b.Len()]
	for _, of := range []func(*Meta) float64{
		func(m *Meta) float64 { return float64(m.Part.code()) },
		func(m *Meta) float64 { return float64(m.Arrived) },
		func(m *Meta) float64 { return float64(m.FirstSeen) },
	} {
		for i := range b.Meta {
			b.column[i] = of(&b.Meta[i])
		}
		out = appendColumn(out, b.column)
	}
	out = b.appendOptionalMeta(out)
	for k := 0; k < b.width; k++ {
		if from, to := sh.image[0], sh.image[1]; k == from && to > from {
			out, k = b.appendPixels(out, from, to), to-1
			continue
		}
		if to, is := sh.texts[k]; is {
			out, k = b.appendTexts(out, k, to), to-1
			continue
		}
		for i := range b.column {
			if b.column[i] = b.values[i*b.width+k]; math.IsNaN(b.column[i]) {
				b.column[i] = math.NaN() // store every NaN with the same bit pattern
			}
		}
		out = appendColumn(out, b.column)
	}
	b.plain = out
	return out
}

// The optional metadata of a block starts with a byte of these flags, which say what follows.
const (
	hasFeedbackKeys = 1 << iota // the feedback key of every row
	// hasMaturity announces a column with Meta.Matured, whose bits are inverted for a waiting row.
	// Versions of choir that do not know it reject the table's schema, which has a label delay.
	hasMaturity
	hasAliases // Meta.Aliases of every row
	hasClaims  // Meta.Claim of every row
)

func (b *Batch) appendOptionalMeta(out []byte) []byte {
	flags := len(out)
	out = append(out, 0)
	if slices.ContainsFunc(b.Meta, func(m Meta) bool { return m.feedbackKey != FeedbackKey{} }) {
		out[flags] |= hasFeedbackKeys
		for i := range b.Meta {
			out = append(out, b.Meta[i].feedbackKey[:]...)
		}
	}
	if slices.ContainsFunc(b.Meta, func(m Meta) bool { return m.Waiting || m.Matured != 0 }) {
		out[flags] |= hasMaturity
		for i, m := range b.Meta {
			b.column[i] = float64(m.Matured)
			if m.Waiting {
				b.column[i] = float64(^m.Matured)
			}
		}
		out = appendColumn(out, b.column)
	}
	if slices.ContainsFunc(b.Meta, func(m Meta) bool { return m.Aliases != "" }) {
		out[flags] |= hasAliases
		for i := range b.Meta {
			aliases := b.Meta[i].Aliases
			out = append(binary.AppendUvarint(out, uint64(len(aliases))), aliases...)
		}
	}
	if slices.ContainsFunc(b.Meta, func(m Meta) bool { return m.Claim != 0 }) {
		out[flags] |= hasClaims
		for i := range b.Meta {
			out = binary.AppendUvarint(out, b.Meta[i].Claim)
		}
	}
	return out
}

func (b *Batch) decodeOptionalMeta(r *canon.Reader) {
	flags := r.Uint()
	if flags > hasFeedbackKeys|hasMaturity|hasAliases|hasClaims {
		r.Fail("unknown row metadata")
	}
	if flags&hasFeedbackKeys != 0 {
		for i := range b.Meta {
			copy(b.Meta[i].feedbackKey[:], r.Fixed(len(FeedbackKey{})))
		}
	}
	if flags&hasMaturity != 0 {
		readColumn(r, r.Uint(), b.column, b.Len(), 1)
		for i := range b.Meta {
			x := int64(b.column[i])
			b.Meta[i].Waiting, b.Meta[i].Matured = x < 0, max(x, ^x)
		}
	}
	if flags&hasAliases != 0 {
		for i := range b.Meta {
			b.Meta[i].Aliases = records.Aliases(r.Fixed(int(min(r.Uint(), math.MaxInt32))))
		}
	}
	if flags&hasClaims != 0 {
		for i := range b.Meta {
			b.Meta[i].Claim = r.Uint()
		}
	}
}

// formOf returns the narrowest lossless encoding of column, which must not be empty.
func formOf(column []float64) byte {
	first := math.Float64bits(column[0])
	if !slices.ContainsFunc(column, func(x float64) bool { return math.Float64bits(x) != first }) {
		return formConstant
	}
	form := byte(formByte)
	for _, x := range column {
		switch {
		case math.IsNaN(x):
		case !math.Signbit(x) && x < math.MaxUint16 && x == float64(int32(x)):
			if x >= math.MaxUint8 {
				form = max(form, formShort)
			}
		case math.Abs(x) <= math.MaxFloat32 && float64(float32(x)) == x:
			form = formFloat32
		default:
			return formFloat64
		}
	}
	return form
}

func appendColumn(out []byte, column []float64) []byte {
	form := formOf(column)
	out = append(out, form)
	if form == formConstant {
		return binary.LittleEndian.AppendUint64(out, math.Float64bits(column[0]))
	}
	for _, x := range column {
		if form <= formShort && math.IsNaN(x) {
			x = math.MaxUint16
		}
		switch form {
		case formByte:
			out = append(out, byte(uint16(x)))
		case formShort:
			out = binary.LittleEndian.AppendUint16(out, uint16(x))
		case formFloat32:
			out = binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(x)))
		default:
			out = binary.LittleEndian.AppendUint64(out, math.Float64bits(x))
		}
	}
	return out
}

// decode decodes the plaintext of a block into rows of width values each. If w is not nil, it
// converts the rows from an older layout. Its errors never contain row values.
func (b *Batch) decode(plain []byte, width int, w *widening) error {
	r := canon.NewReader(plain)
	rows := r.Uint()
	if rows == 0 || rows > MaxBlockRows {
		r.Fail("a block of %d rows", rows)
		return r.Err()
	}
	b.resize(int(rows), width)
	b.decodeMeta(r)
	if w == nil {
		for k := 0; k < width; {
			k += b.readValues(r, k, width-k)
		}
		return r.Close()
	}
	for i := range b.Meta {
		copy(b.Row(i), w.blank)
	}
	for k := 0; k < len(w.places); {
		k += b.readValues(r, w.places[k], len(w.places)-k)
	}
	return r.Close()
}

// readValues decodes the next column of a block, and stores it in each row starting at index
// `place`. It returns the number of values stored per row, which is between 1 and `limit`. An image
// or a text can occupy several values.
func (b *Batch) readValues(r *canon.Reader, place, limit int) int {
	form := r.Uint()
	switch form {
	case formPixels:
		return b.readPixels(r, place, limit)
	case formTexts:
		return b.readTexts(r, place, limit)
	}
	readColumn(r, form, b.values[place:], b.Len(), b.width)
	return 1
}

func (b *Batch) decodeMeta(r *canon.Reader) {
	n := b.Len()
	b.column = slices.Grow(b.column[:0], 3*n)[:3*n]
	for k := range 3 {
		readColumn(r, r.Uint(), b.column[k*n:], n, 1)
	}
	for i := range b.Meta {
		code := b.column[i]
		if !(code >= 0 && code < float64(len(partCodes))) {
			r.Fail("an unknown split")
			return
		}
		b.Meta[i] = Meta{Part: partCodes[int(code)], Arrived: int64(b.column[n+i]),
			FirstSeen: int64(b.column[2*n+i])}
	}
	b.decodeOptionalMeta(r)
}

// readColumn decodes a column of n numbers in the given encoding (`form`). It stores number i at
// into[i*step].
func readColumn(r *canon.Reader, form uint64, into []float64, n, step int) {
	if !slices.Contains([]uint64{formConstant, formByte, formShort, formFloat32, formFloat64},
		form) {
		r.Fail("an unknown column encoding")
	}
	size := n * int(form&0xf)
	if form == formConstant {
		size = 8
	}
	in := r.Fixed(size)
	if r.Err() != nil {
		return
	}
	switch form {
	case formConstant:
		x := orMissing(math.Float64frombits(binary.LittleEndian.Uint64(in)))
		for i := range n {
			into[i*step] = x
		}
	case formByte:
		for i, x := range in {
			into[i*step] = whole(uint16(x), math.MaxUint8)
		}
	case formShort:
		for i := range n {
			into[i*step] = whole(binary.LittleEndian.Uint16(in[2*i:]), math.MaxUint16)
		}
	case formFloat32:
		for i := range n {
			into[i*step] = orMissing(
				float64(math.Float32frombits(binary.LittleEndian.Uint32(in[4*i:]))))
		}
	default:
		for i := range n {
			into[i*step] = orMissing(math.Float64frombits(binary.LittleEndian.Uint64(in[8*i:])))
		}
	}
}

func whole(x, missing uint16) float64 {
	if x == missing {
		return math.NaN()
	}
	return float64(x)
}

// orMissing returns x, replacing any NaN with the canonical NaN that represents a missing value.
func orMissing(x float64) float64 {
	if math.IsNaN(x) {
		return math.NaN()
	}
	return x
}

// formPixels is the encoding for an image. An image occupies several values of a row, which are
// stored together. In a block, this constant is followed by the number of those values. The pixels
// of each row come next, one byte per pixel.
const formPixels = imagefile.Packed

// appendPixels appends the image of each row to out, in the formPixels encoding. The image's packed
// pixels are in row[from:to].
func (b *Batch) appendPixels(out []byte, from, to int) []byte {
	out = binary.AppendUvarint(append(out, formPixels), uint64(to-from))
	for i := range b.Meta {
		for _, x := range b.Row(i)[from:to] {
			out = binary.LittleEndian.AppendUint64(out, uint64(x))[:len(out)+imagefile.Packed]
		}
	}
	return out
}

// readPixels decodes one image per row from the formPixels encoding, and stores it at row[from:].
// It returns the number of values that an image occupies in a row. Decoding fails unless that
// number is between 1 and `limit`.
func (b *Batch) readPixels(r *canon.Reader, from, limit int) int {
	n := int(min(r.Uint(), math.MaxInt32))
	if n < 1 || n > limit || n > b.width-from {
		r.Fail("an image whose size does not match the row layout")
		return limit
	}
	for i := 0; i < b.Len() && r.Err() == nil; i++ {
		pixels := r.Fixed(n * imagefile.Packed)
		if r.Err() == nil {
			imagefile.Pack(pixels, b.Row(i)[from:from+n])
		}
	}
	return n
}

// formTexts is the encoding for a text column that keeps its original text. Such a column occupies
// several values of a row, which are stored together. In a block, this constant is followed by the
// number of those values. Each row then starts with a varint: 2n if n hashed n-grams follow, or
// 2n+1 if n bytes of text follow.
const formTexts = 7

// appendTexts appends the values [from:to] of each row in the formTexts encoding.
func (b *Batch) appendTexts(out []byte, from, to int) []byte {
	out = binary.AppendUvarint(append(out, formTexts), uint64(to-from))
	for i := range b.Meta {
		values := b.Row(i)[from:to]
		if text := textvalue.TextOf(values); text != "" {
			out = append(binary.AppendUvarint(out, uint64(len(text))<<1|1), text...)
			continue
		}
		if end := slices.Index(values, 0); end >= 0 {
			values = values[:end]
		}
		out = binary.AppendUvarint(out, uint64(len(values))<<1)
		for _, id := range values {
			out = binary.AppendUvarint(out, uint64(id))
		}
	}
	return out
}

// readTexts is like readPixels for the formTexts encoding.
func (b *Batch) readTexts(r *canon.Reader, from, limit int) int {
	n := int(min(r.Uint(), math.MaxInt32))
	if n < textvalue.Values || n > limit || n > b.width-from {
		r.Fail("a text column whose size does not match the row layout")
		return limit
	}
	for i := 0; i < b.Len() && r.Err() == nil; i++ {
		values, head := b.Row(i)[from:from+n], r.Uint()
		switch count, isText := head>>1, head&1 == 1; {
		case isText && count <= textvalue.MaxBytes:
			textvalue.PutText(values, string(r.Fixed(int(count))))
		case !isText && count <= uint64(n):
			clear(values)
			for k := range count {
				values[k] = float64(r.Uint())
			}
		default:
			r.Fail("a text that is too long")
		}
	}
	return n
}
