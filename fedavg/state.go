package fedavg

import (
	"fmt"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/raw"
)

// stateVersion is the first value of an encoded state.
const stateVersion = 1

// EncodeState returns the canonical encoding of vectors that a strategy keeps from round to round,
// on the server or on a node.
func EncodeState(vectors [][]float32) []byte {
	size := 16
	for _, v := range vectors {
		size += 4*len(v) + 10
	}
	w := canon.Writer{Buf: make([]byte, 0, size)}
	w.Uint(stateVersion)
	w.Uint(uint64(len(vectors)))
	for _, v := range vectors {
		w.Uint(uint64(len(v)))
		w.Fixed(raw.Bytes(v))
	}
	return w.Buf
}

// DecodeState decodes n vectors of the given length, as written by EncodeState. It returns an error
// for any other input, or if a value is not finite. The result shares no memory with b.
func DecodeState(b []byte, n, length int) ([][]float32, error) {
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != stateVersion {
		return nil, fmt.Errorf("decode state: unknown version %d", v)
	}
	if got := r.Uint(); r.Err() == nil && got != uint64(n) {
		return nil, fmt.Errorf("decode state: got %d vectors; expected %d", got, n)
	}
	var vectors [][]float32
	for range n {
		if got := r.Uint(); r.Err() == nil && got != uint64(length) {
			return nil, fmt.Errorf("decode state: vector length is %d; expected %d", got, length)
		}
		body := r.Fixed(4 * length)
		if r.Err() != nil {
			break
		}
		v := make([]float32, length)
		copy(raw.Bytes(v), body)
		if i := firstNonFinite(v); i >= 0 {
			return nil, fmt.Errorf("decode state: value %d is %v; expected a finite number", i, v[i])
		}
		vectors = append(vectors, v)
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	return vectors, nil
}
