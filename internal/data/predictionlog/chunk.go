package predictionlog

import (
	"math"
	"math/bits"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/encoding/canon"
)

// recordsMark precedes the names of Header.Identity in a chunk whose entries have records. No
// column has this name.
const recordsMark = ""

// Encode returns a chunk without entries.
func (h Header) Encode() []byte {
	var w canon.Writer
	names := h.Identity
	if !h.keysOnly {
		names = append([]string{recordsMark}, names...)
	}
	w.Uint(uint64(len(names)))
	for _, name := range names {
		w.String(name)
	}
	writeNumbers(&w, h.Constant)
	writeNumbers(&w, h.Mean)
	return w.Buf
}

// Append appends an entry to a chunk with this header.
func (h *Header) Append(chunk []byte, e *Entry) []byte {
	w := canon.Writer{Buf: chunk}
	w.Uint(uint64(e.Key))
	if !h.keysOnly {
		w.Uint(uint64(e.Record ^ e.Key))
		w.String(string(e.Aliases))
	}
	w.Int(e.At)
	for _, list := range e.lists() {
		writeNumbers(&w, *list)
	}
	return w.Buf
}

func (e *Entry) lists() [6]*[]float64 {
	return [...]*[]float64{&e.Identity, (*[]float64)(&e.Inputs), &e.History, &e.Shared, &e.Personal,
		&e.Naive}
}

// Decode calls `each` for every entry of a chunk. The entry is valid only during that call.
func Decode(chunk []byte, each func(*Header, *Entry)) error {
	r, h, e := canon.NewReader(chunk), &Header{}, &Entry{}
	for range r.Len(1) {
		h.Identity = append(h.Identity, r.String())
	}
	h.keysOnly = len(h.Identity) == 0 || h.Identity[0] != recordsMark
	if !h.keysOnly {
		h.Identity = h.Identity[1:]
	}
	h.Constant, h.Mean = readNumbers(r, nil), readNumbers(r, nil)
	for r.More() {
		e.Key = Key(r.Uint())
		e.Record = e.Key
		if !h.keysOnly {
			e.Record ^= Key(r.Uint())
			e.Aliases = records.Aliases(r.Bytes())
		}
		e.At = r.Int()
		for _, list := range e.lists() {
			*list = readNumbers(r, *list)
		}
		if len(e.Identity) != len(h.Identity) {
			r.Fail("an entry does not match its header")
		}
		if r.Err() == nil {
			each(h, e)
		}
	}
	return r.Close()
}

// writeNumbers reverses the bytes of each number, which makes small integers short. A zero is
// followed by the number of further zeros, of which texts have many.
func writeNumbers(w *canon.Writer, all []float64) {
	w.Uint(uint64(len(all)))
	for i := 0; i < len(all); i++ {
		w.Uint(bits.ReverseBytes64(math.Float64bits(all[i])))
		if math.Float64bits(all[i]) == 0 {
			first := i
			for i+1 < len(all) && math.Float64bits(all[i+1]) == 0 {
				i++
			}
			w.Uint(uint64(i - first))
		}
	}
}

func readNumbers(r *canon.Reader, buffer []float64) []float64 {
	const maxNumbers = 1 << 22 // more than a row has
	n := r.Uint()
	if n > maxNumbers {
		r.Fail("a list has %d numbers", n)
		return nil
	}
	all := slices.Grow(buffer[:0], int(n))[:n]
	clear(all)
	for i := uint64(0); i < n && r.Err() == nil; i++ {
		code := r.Uint()
		all[i] = math.Float64frombits(bits.ReverseBytes64(code))
		if code == 0 {
			i += min(r.Uint(), n)
		}
	}
	return all
}
