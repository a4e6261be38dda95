package textencoder

import (
	"sync"

	"choir.example/internal/kernel"
)

// chunkTokens is the number of tokens that the encoder processes at a time. The exception is the
// attention keys and values, which are computed for the whole text in advance.
const chunkTokens = 64

// scratch holds the working buffers for encoding one text. `tokens` is the number of tokens that
// the buffers can hold.
type scratch struct {
	tokens int
	x      []float32 // a vector for each token
	qkv    []float32 // each token's query, key and value; the attention output overwrites the query
	keys   []float32 // the keys of one attention head, transposed

	y, intermediate, scales []float32 // buffers for one chunk of tokens
	quantised               []int8
}

// floatBufferLens returns the lengths of the six float32 buffers in a scratch struct, in the order
// of its fields.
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

// reserve grows the buffers to hold at least n tokens. To avoid repeated reallocation, it uses only
// two capacities: chunkTokens, and the encoder's maximum number of tokens.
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

// scratchPool is a free list of scratch buffers. A sync.Pool would keep one buffer per processor,
// even with a single caller.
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
