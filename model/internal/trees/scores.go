package trees

import (
	"hash/maphash"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/family"
)

// Scores takes steps on examples that are read anew for each step. It remembers their outputs chunk
// by chunk, as far as there is room, and knows a chunk by its content. So examples may be added or
// change between steps. It is not for concurrent use.
type Scores struct {
	chunk  *Rows
	cached []cachedChunk // the first ones
	spare  []float32     // outputs of a chunk that is not kept
}

type cachedChunk struct {
	content uint64
	scoreCache
}

// chunkValues bounds the inputs and outputs of a chunk.
const chunkValues = 1 << 18

// NewScores returns scores that know no examples yet.
func (e *Ensemble) NewScores() *Scores { return &Scores{chunk: e.newRows()} }

// MadeBy reports whether the scores were made by e.
func (s *Scores) MadeBy(e *Ensemble) bool { return s.chunk.ensemble == e }

// Contribute is Ensemble.Contribute for the examples of a source.
func (s *Scores) Contribute(params []float32, from family.Source) ([]int32, error) {
	r, e := s.chunk, s.chunk.ensemble
	rows := min(max(chunkValues/(len(e.Inputs)+e.outputs), 64), blockRows)
	keep := int(min(family.CacheBytes(from)/int64(4*rows*e.outputs), int64((from.Len()+rows-1)/rows)))
	s.cached = append(s.cached, make([]cachedChunk, max(keep-len(s.cached), 0))...)
	clear(s.cached[keep:])
	s.cached, s.spare = s.cached[:keep], resize(s.spare, rows*e.outputs)
	step, i := e.newStepAccumulator(params), 0
	err := family.EachChunk(from, len(e.Inputs), rows, func(x, y []float32) error {
		if err := r.fill(i*rows, x, y); err != nil {
			return err
		}
		content := 31*maphash.Bytes(r.seed, raw.Bytes(x)) + maphash.Bytes(r.seed, raw.Bytes(y))
		c := &cachedChunk{^content, scoreCache{outputs: s.spare}}
		if i < keep {
			c = &s.cached[i]
		}
		if n := len(y) * e.outputs; c.content != content || len(c.outputs) != n {
			*c = cachedChunk{content, scoreCache{outputs: resize(c.outputs, n)}}
			clear(c.outputs)
		}
		r.scoreCache = c.scoreCache
		step.add(r)
		c.scoreCache, i = r.scoreCache, i+1
		return nil
	})
	vector, tooLarge := step.finish()
	if err != nil {
		return nil, err
	}
	return vector, tooLarge
}
