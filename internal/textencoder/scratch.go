package textencoder

import (
	"sync"

	"choir.example/model/kernel"
)

// chunkTokens is the number of tokens that are computed together, once all have their keys and
// values.
const chunkTokens = 64

// scratch is the memory for one text of up to so many tokens.
type scratch struct {
	tokens int
	x      []float32 // a vector for each token
	qkv    []float32 // a query, a key and a value for each token; attention replaces the query
	keys   []float32 // of one head, transposed

	y, intermediate, scales []float32 // for a chunk
	quantised               []int8
}

// floatBufferLens returns the lengths of a scratch's x, qkv, keys, y, wide and scales.
func floatBufferLens(d *encoderConfig, tokens int) [6]int {
	return [...]int{tokens * d.Dim, 3 * tokens * d.Dim, paddedTokens(tokens) * d.Dim / d.Heads,
		chunkTokens * d.Dim, chunkTokens * max(d.Inner, paddedTokens(tokens)), chunkTokens}
}

func quantisedBufferLen(d *encoderConfig) int {
	return chunkTokens * kernel.Int8Stride(max(d.Dim, d.Inner))
}

func scratchBytes(d *encoderConfig, tokens int) int64 {
	bytes := quantisedBufferLen(d)
	for _, n := range floatBufferLens(d, tokens) {
		bytes += 4 * n
	}
	return int64(bytes)
}

// reserve makes room for n tokens. There are only two sizes, so that growing leaves little garbage.
func (s *scratch) reserve(d *encoderConfig, n int) {
	if n <= s.tokens {
		return
	}
	s.tokens = chunkTokens
	if n > chunkTokens {
		s.tokens = d.Tokens
	}
	lengths := floatBufferLens(d, s.tokens)
	for i, b := range []*[]float32{&s.x, &s.qkv, &s.keys, &s.y, &s.intermediate, &s.scales} {
		if len(*b) < lengths[i] {
			*b = make([]float32, lengths[i])
		}
	}
	if s.quantised == nil {
		s.quantised = make([]int8, quantisedBufferLen(d))
	}
}

// scratchPool keeps the scratches that are not in use. A sync.Pool would keep one for each
// processor, even for a single caller.
type scratchPool struct {
	mu   sync.Mutex // guards free
	free []*scratch
}

func (all *scratchPool) get() *scratch {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.free) == 0 {
		return &scratch{}
	}
	s := all.free[len(all.free)-1]
	all.free = all.free[:len(all.free)-1]
	return s
}

func (all *scratchPool) put(s *scratch) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.free = append(all.free, s)
}
