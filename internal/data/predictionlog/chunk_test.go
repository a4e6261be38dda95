package predictionlog

import (
	"fmt"
	"math"
	"testing"
	"time"
)

func FuzzChunk(f *testing.F) {
	h := Header{Identity: []string{"customer"}, Constant: []float64{.25}}
	e := Entry{Key: 1 << 63, At: 9, Identity: []float64{math.NaN()},
		Inputs: append(make([]float64, 999), -1.5, 0), Shared: []float64{.1}}
	chunk, decoded := e.Append(h.Encode()), ""
	err := Decode(chunk, func(h *Header, e *Entry) { decoded += fmt.Sprint(*h, *e) })
	if err != nil || decoded != fmt.Sprint(h, e) || len(chunk) > 80 {
		f.Fatalf("%d bytes gave %s, %v", len(chunk), decoded, err)
	}
	f.Add(chunk)
	f.Add(chunk[:30])
	f.Fuzz(func(t *testing.T, chunk []byte) {
		_ = Decode(chunk, func(h *Header, e *Entry) {
			if err := Decode(e.Append(h.Encode()), func(*Header, *Entry) {}); err != nil {
				t.Error(err)
			}
		})
	})
}

func TestChunkNames(t *testing.T) {
	want := Period{"a/b", time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC), 7, "abc"}
	if p, n := ParseName(want.ChunkName(12)); p != want || n != 12 {
		t.Error(p, n)
	}
}
