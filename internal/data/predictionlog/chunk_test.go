package predictionlog

import (
	"bytes"
	"fmt"
	"math"
	"testing"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/encoding/canon"
)

func FuzzChunk(f *testing.F) {
	h := Header{Identity: []string{"customer"}, Constant: []float64{.25}}
	e := Entry{Key: 1 << 63, Record: 1<<63 | 5, Aliases: records.Aliases("").With(7), At: 9,
		Identity: []float64{math.NaN()},
		Inputs:   append(make([]float64, 999), -1.5, 0), Shared: []float64{.1}}
	chunk, decoded := h.Append(h.Encode(), &e), ""
	err := Decode(chunk, func(h *Header, e *Entry) { decoded += fmt.Sprint(*h, *e) })
	if err != nil || decoded != fmt.Sprint(h, e) || len(chunk) > 100 {
		f.Fatalf("%d bytes gave %s, %v", len(chunk), decoded, err)
	}
	f.Add(chunk)
	f.Add(chunk[:30])
	f.Fuzz(func(t *testing.T, chunk []byte) {
		_ = Decode(chunk, func(h *Header, e *Entry) {
			if err := Decode(h.Append(h.Encode(), e), func(*Header, *Entry) {}); err != nil {
				t.Error(err)
			}
		})
	})
}

// Rewriting must not change such a chunk: on a full disk, a changed chunk is dropped.
func TestAChunkOfVersion6IsReadAndKept(t *testing.T) {
	for _, identity := range [][]string{nil, {"customer"}} {
		var w canon.Writer
		w.Uint(uint64(len(identity)))
		for _, name := range identity {
			w.String(name)
		}
		writeNumbers(&w, []float64{.25})
		writeNumbers(&w, nil)
		w.Uint(77)
		w.Int(9)
		for _, list := range [][]float64{make([]float64, len(identity)), {1, 2}, nil, {.1}, nil,
			nil} {
			writeNumbers(&w, list)
		}
		var again []byte
		err := Decode(w.Buf, func(h *Header, e *Entry) {
			if e.Key != 77 || e.Record != 77 || e.At != 9 || e.Shared[0] != .1 {
				t.Errorf("got %+v", e)
			}
			again = h.Append(h.Encode(), e)
		})
		if err != nil || !bytes.Equal(again, w.Buf) {
			t.Errorf("%x became %x (%v)", w.Buf, again, err)
		}
	}
}

func TestChunkNames(t *testing.T) {
	want := Period{"a/b", time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC), 7, "abc"}
	if p, n := ParseName(want.ChunkName(12)); p != want || n != 12 {
		t.Error(p, n)
	}
}
