package engine

import (
	"encoding/binary"
	"iter"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/encoding/canon"
)

// Origin says which source a row belongs to, and which imports contained it. Imports are identified
// by ImportRecord.Order. The zero value is a loose row that only the import of its block contained.
//
// It is encoded as the source, followed by runs of consecutive imports: for each, its distance from
// the previous run and its length. Rows with the same history therefore share one short string.
type Origin string

// NewOrigin returns the origin of a row of a source that only the import of its block contained.
func NewOrigin(source records.Source) Origin { return encodeOrigin(source, nil) }

// OriginOf returns the origin of a row.
func OriginOf(m *Meta) Origin { return m.origin }

// SetOrigin sets the origin of a row. Tx.Hide or Tx.Rewrite saves it.
func SetOrigin(m *Meta, o Origin) { m.origin = o }

// Source returns the row's source.
func (o Origin) Source() records.Source {
	source, _ := binary.Uvarint([]byte(o[:min(len(o), binary.MaxVarintLen32)]))
	return records.Source(source)
}

// Imports returns the imports that contained the row, in ascending order. `own` is the import of
// the row's block.
func (o Origin) Imports(own uint64) (all []uint64) {
	if o == "" {
		return []uint64{own}
	}
	r := canon.NewReader([]byte(o))
	r.Uint() // the source
	var next uint64
	for r.More() {
		next += r.Uint()
		for range min(r.Uint(), maxImports) {
			all = append(all, next)
			next++
		}
	}
	if all == nil {
		return []uint64{own}
	}
	return all
}

// OnlyImport returns the import that contained the row, if there is only one. `own` is as for
// Imports.
func (o Origin) OnlyImport(own uint64) (uint64, bool) {
	r := canon.NewReader([]byte(o))
	r.Uint() // the source
	if !r.More() {
		return own, true
	}
	first := r.Uint()
	return first, r.Uint() == 1 && !r.More()
}

// IsPosted reports whether the row came from a request, and no file has contained it. `own` is the
// import of the row's block.
func (o Origin) IsPosted(own *ImportRecord) bool {
	only, ok := o.OnlyImport(own.Order)
	return (own.Open || own.Feedback) && ok && only == own.Order
}

// maxImports bounds a run of imports in an origin from a malformed backup.
const maxImports = 1 << 20

// WithImports returns the origin of a row of a source that the given imports contained. `own` is
// the import of the row's block.
func WithImports(source records.Source, imports []uint64, own uint64) Origin {
	imports = slices.Compact(slices.Sorted(slices.Values(imports)))
	if len(imports) == 1 && imports[0] == own {
		imports = nil
	}
	return encodeOrigin(source, imports)
}

func encodeOrigin(source records.Source, imports []uint64) Origin {
	if source == records.Loose && len(imports) == 0 {
		return ""
	}
	b := binary.AppendUvarint(nil, uint64(source))
	var next uint64
	for len(imports) > 0 {
		n := 1
		for n < len(imports) && imports[n] == imports[0]+uint64(n) {
			n++
		}
		b = binary.AppendUvarint(b, imports[0]-next)
		b = binary.AppendUvarint(b, uint64(n))
		next = imports[n-1] + 1
		imports = imports[n:]
	}
	return Origin(b)
}

// originsOf run-length encodes the origins of the rows. A final run of zero origins is omitted.
func originsOf(meta []Meta) []byte {
	var w canon.Writer
	for start, end := 0, 0; start < len(meta); start = end {
		for end < len(meta) && meta[end].origin == meta[start].origin {
			end++
		}
		if end < len(meta) || meta[start].origin != "" {
			w.Uint(uint64(end - start))
			w.String(string(meta[start].origin))
		}
	}
	return w.Buf
}

// applyOrigins decodes the result of originsOf into the metadata of the rows.
func applyOrigins(origins []byte, meta []Meta) error {
	r := canon.NewReader(origins)
	for r.More() {
		n := r.Uint()
		origin := Origin(r.Bytes())
		if r.Err() != nil || n > uint64(len(meta)) {
			r.Fail("the list of origins covers more rows than the block has")
			break
		}
		for i := range meta[:n] {
			meta[i].origin = origin
		}
		meta = meta[n:]
	}
	for i := range meta {
		meta[i].origin = ""
	}
	return r.Close()
}

// Origins iterates over the runs of rows with the same origin, and their lengths. It reads no rows.
func (b *Block) Origins() iter.Seq2[Origin, int] {
	return func(yield func(Origin, int) bool) {
		left := b.Len()
		for r := canon.NewReader(b.origins); r.More(); {
			n := int(r.Uint())
			left -= n
			if !yield(Origin(r.Bytes()), n) {
				return
			}
		}
		if left > 0 {
			yield("", left)
		}
	}
}
