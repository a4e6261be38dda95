package trees

import (
	"hash/maphash"

	"choir.example/internal/encoding/raw"
)

// Predictions predicts the same batches of rows with successive versions of a model, and evaluates
// only the trees that a version adds. It identifies rows and trees by hashes of their content, so
// either may change. It stores one value per predicted output, and is not safe for concurrent use.
type Predictions struct {
	ensemble *Ensemble
	seed     maphash.Seed
	batches  []cachedChunk
	next     int      // index of the next batch in the current pass
	plan     lastPlan // the batches of a pass usually lack the same trees
}

// NewPredictions returns a Predictions with an empty cache.
func (e *Ensemble) NewPredictions() *Predictions {
	return &Predictions{ensemble: e, seed: maphash.MakeSeed()}
}

// MadeBy reports whether p was created by e.
func (p *Predictions) MadeBy(e *Ensemble) bool { return p.ensemble == e }

// Begin starts a pass over the batches, and drops those that the previous pass did not reach.
func (p *Predictions) Begin() {
	clear(p.batches[p.next:])
	p.batches, p.next = p.batches[:p.next], 0
}

// Predict is like Predictor.Predict for the next batch, and gives bit-identical results.
func (p *Predictions) Predict(params, x, out []float32) {
	if p.next == len(p.batches) {
		p.batches = append(p.batches, cachedChunk{})
	}
	m, c := p.ensemble.model(params), &p.batches[p.next]
	p.next++
	content := maphash.Bytes(p.seed, raw.Bytes(x))
	if c.content != content || len(c.outputs) != len(out) || c.isStale(m, p.seed) {
		*c = cachedChunk{content, scoreCache{outputs: make([]float32, len(out))}}
	}
	plan := p.plan.get(m, c.trees)
	m.addTrees(plan, x, c.outputs)
	c.trees = m.numFinished()
	c.setWords = max(c.setWords, len(plan.sets))
	c.digest = c.digestOf(m, p.seed)
	copy(out, c.outputs)
	m.fromRelative(x, out)
}
