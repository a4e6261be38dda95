package textencoder

import (
	"sync"

	"choir.example/model/kernel"
)

// chunk is the number of tokens that are computed together, once all have their keys and values.
const chunk = 64

// scratch is the memory for one text of up to so many tokens.
type scratch struct {
	tokens int
	x      []float32 // a vector for each token
	qkv    []float32 // a query, a key and a value for each token; attention replaces the query
	keys   []float32 // of one head, transposed

	y, wide, scales []float32 // for a chunk
	rounded         []int8
}

// floatBuffers returns the lengths of a scratch's x, qkv, keys, y, wide and scales.
func floatBuffers(d *description, tokens int) [6]int {
	return [...]int{tokens * d.Dim, 3 * tokens * d.Dim, paddedTokens(tokens) * d.Dim / d.Heads,
		chunk * d.Dim, chunk * max(d.Inner, paddedTokens(tokens)), chunk}
}

func roundedBuffer(d *description) int { return chunk * kernel.Int8Stride(max(d.Dim, d.Inner)) }

func scratchBytes(d *description, tokens int) int64 {
	bytes := roundedBuffer(d)
	for _, n := range floatBuffers(d, tokens) {
		bytes += 4 * n
	}
	return int64(bytes)
}

// fit makes room for n tokens. There are only two sizes, so that growing leaves little garbage.
func (s *scratch) fit(d *description, n int) {
	if n <= s.tokens {
		return
	}
	s.tokens = chunk
	if n > chunk {
		s.tokens = d.Tokens
	}
	lengths := floatBuffers(d, s.tokens)
	for i, b := range []*[]float32{&s.x, &s.qkv, &s.keys, &s.y, &s.wide, &s.scales} {
		if len(*b) < lengths[i] {
			*b = make([]float32, lengths[i])
		}
	}
	if s.rounded == nil {
		s.rounded = make([]int8, roundedBuffer(d))
	}
}

// scratches keeps the scratches that are not in use. A sync.Pool would keep one for each processor,
// even for a single caller.
type scratches struct {
	mu   sync.Mutex // guards free
	free []*scratch
}

func (all *scratches) take() *scratch {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.free) == 0 {
		return &scratch{}
	}
	s := all.free[len(all.free)-1]
	all.free = all.free[:len(all.free)-1]
	return s
}

func (all *scratches) giveBack(s *scratch) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.free = append(all.free, s)
}
