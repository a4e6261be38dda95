package trees

import (
	"hash/maphash"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/family"
)

// Scores computes a node's update vectors when the examples are read from a stream in every
// training step. It caches the model's outputs for chunks of examples, up to a memory limit. Each
// chunk is identified by a hash of its content, so examples may be added or changed between steps.
// It is not safe for concurrent use.
type Scores struct {
	Calibration *[]bool // see Rows.Reserve

	chunk  *Rows
	cached []cachedChunk // model outputs for the first chunks, as many as fit in the memory limit
	spare  []float32     // buffer for the outputs of a chunk that is not cached
}

type cachedChunk struct {
	content uint64
	scoreCache
}

// chunkValues limits the total number of input and output values in a chunk.
const chunkValues = 1 << 18

// NewScores returns a Scores with an empty cache.
func (e *Ensemble) NewScores() *Scores { return &Scores{chunk: e.newRows()} }

// MadeBy reports whether s was created by e.
func (s *Scores) MadeBy(e *Ensemble) bool { return s.chunk.ensemble == e }

// Contribute is like Ensemble.Contribute, but reads the examples from a streaming source.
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
		r.Reserve(s.Calibration, i*rows)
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
