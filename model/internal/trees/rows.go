package trees

import (
	"fmt"
	"hash/maphash"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
)

// Rows holds examples that have been prepared for training steps. It caches the model's outputs for
// them, so each step evaluates only the new trees. It is not safe for concurrent use.
type Rows struct {
	ensemble       *Ensemble
	blocks         []binBlock
	y              []float32
	heldOut        []bool    // whether each row is held out for calibration; nil if none are
	binRangeCounts []int64   // for each input, the row counts in numBinRanges equal ranges of its bins
	descents       []descent // the cached position of the rows in each tree that is still growing
	seed           maphash.Seed
	scoreCache
}

// scoreCache caches the summed outputs of a model's first trees for a set of rows. The cache can
// become stale, because a job may roll back and leaves may be refitted. To detect this, the digest
// field holds a hash of the trees from which the outputs were computed.
type scoreCache struct {
	outputs         []float32
	trees, setWords int
	digest          uint64
}

// blockRows is the maximum number of rows in a block. It is large enough for joint histograms to
// pay, and small enough for the packed gradients to stay in the CPU cache.
const blockRows = 1 << 16

// Prepare validates and copies the examples x and their targets y, for use with Contribute.
func (e *Ensemble) Prepare(x, y []float32) (*Rows, error) {
	r := e.newRows()
	if err := r.fill(0, x, y); err != nil {
		return nil, err
	}
	r.outputs = make([]float32, len(y)*e.outputs)
	return r, nil
}

func (e *Ensemble) newRows() *Rows {
	return &Rows{ensemble: e, binRangeCounts: make([]int64, numBinRanges*len(e.Inputs)),
		descents: make([]descent, e.Depth+1), seed: maphash.MakeSeed()}
}

// fill replaces the examples in r with x and y, but keeps the cached model outputs. Error messages
// number the examples starting at `first`.
func (r *Rows) fill(first int, x, y []float32) error {
	e, width := r.ensemble, len(r.ensemble.Inputs)
	if len(x) != len(y)*width {
		return fmt.Errorf("got %d values and %d targets; expected %d values and 1 target per example",
			len(x), len(y), width)
	}
	r.y = append(r.y[:0], y...)
	e.toRelative(x, r.y)
	for i, target := range r.y {
		if !e.Objective.accepts(target) {
			return fmt.Errorf("example %d: target %v is not valid for the loss", first+i, target)
		}
	}
	r.blocks = resize(r.blocks, (len(y)+blockRows-1)/blockRows)
	clear(r.binRangeCounts)
	r.resetDescents()
	for i := range r.blocks {
		from := i * blockRows * width
		if at := r.blocks[i].fill(e, x[from:min(from+blockRows*width, len(x))]); at >= 0 {
			return fmt.Errorf("example %d: input %d is %v; expected a bin from 0 to %d",
				first+(from+at)/width, at%width, x[from+at], e.Inputs[at%width].Bins)
		}
		r.countBinRanges(r.blocks[i])
	}
	r.heldOut = e.calibrationRows(x, y)
	return nil
}

// PreparedBy reports whether the rows were prepared by e.
func (r *Rows) PreparedBy(e *Ensemble) bool { return r.ensemble == e }

// countBinRanges counts how many of a block's rows fall into each range of bins, for each input. It
// adds the counts to r.binRangeCounts. It skips inputs whose histogram has a separate cell for
// every bin.
func (r *Rows) countBinRanges(b binBlock) {
	for input, in := range r.ensemble.Inputs {
		if r.ensemble.cells(input) > in.Bins {
			continue
		}
		var counts [MaxBins + 1]int64
		for _, bin := range b.column(input) {
			counts[uint8(bin)]++
		}
		for bin, n := range counts[:in.Bins+1] {
			if bin > MaxBins-r.ensemble.Tails {
				bin = 0 // the upper tail has its own cells, so it must not widen the stride
			}
			r.binRangeCounts[input*numBinRanges+binRange(bin, in.Bins)] += n
		}
	}
}

// updateScores updates the cached outputs to include all finished trees of the model.
func (r *Rows) updateScores(m *paramView, router *router) {
	if r.isStale(m, r.seed) {
		r.trees = 0
		clear(r.outputs)
		r.resetDescents()
	}
	for ; r.trees < m.numFinished(); r.trees++ {
		places, leaves := r.nodeIndices(m, router, r.trees, m.Depth), m.leavesOf(r.trees)
		if m.outputs == 1 {
			outputs := r.outputs[:len(places)]
			for i, leaf := range places {
				outputs[i] += leaves[leaf]
			}
			continue
		}
		for i, leaf := range places {
			row := r.outputs[i*m.outputs:][:m.outputs]
			for k, v := range leaves[int(leaf)*len(row):][:len(row)] {
				row[k] += v
			}
		}
	}
	r.setWords = min(wordAt(m.state[setWordsIndex]), len(m.sets))
	r.digest = r.digestOf(m, r.seed)
}

// descent caches how far the rows have been routed down one tree.
type descent struct {
	codes  []float32 // the encoded splits of the tree levels that the rows have passed
	places []uint8
}

func (r *Rows) resetDescents() {
	for i := range r.descents {
		r.descents[i].codes = r.descents[i].codes[:0]
	}
}

// nodeIndices returns, for each row, the index of the tree node that the row reaches at the given
// level of a tree. The result is cached for each tree, and stays valid until the next training
// step. That step then only has to move the rows down one more level.
func (r *Rows) nodeIndices(m *paramView, router *router, tree, level int) []uint8 {
	d, codes := &r.descents[tree%len(r.descents)], m.splitsOf(tree)[:1<<level-1]
	if len(d.codes) == 0 || len(d.codes) > len(codes) || !slices.Equal(d.codes, codes[:len(d.codes)]) {
		d.codes, d.places = d.codes[:0], resize(d.places, len(r.y))
		clear(d.places)
	}
	for n := len(d.codes); n < len(codes); n = len(d.codes) {
		d.codes = append(d.codes, codes[n:2*n+1]...)
		router.load(m, d.codes[n:])
		for i, b := range r.blocks {
			kernel.Descend(d.places[i*blockRows:][:b.rows], b.bins, router.level)
		}
	}
	return d.places
}

// isStale reports whether the cached outputs come from other trees than the model's first ones.
func (c *scoreCache) isStale(m *paramView, seed maphash.Seed) bool {
	return c.trees > m.numFinished() || c.digestOf(m, seed) != c.digest
}

// digestOf returns a hash of the part of the model that the cached outputs depend on.
func (c *scoreCache) digestOf(m *paramView, seed maphash.Seed) (digest uint64) {
	for _, part := range [][]float32{m.splits[:c.trees*len(m.splitsOf(0))],
		m.leaves[:c.trees*len(m.leavesOf(0))], m.sets[:c.setWords]} {
		digest = 31*digest + maphash.Bytes(seed, raw.Bytes(part))
	}
	return digest
}
