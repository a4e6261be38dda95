package trees

import (
	"encoding/binary"
	"math/bits"
)

// minBatchRows is the minimum number of rows for which batch prediction is faster than predicting
// row by row.
const minBatchRows = 4

// Predict computes the outputs for each row of x, and stores them in `out`. The results are
// bit-identical for any batch size.
//
// An input that is not a valid bin number, such as NaN, is treated as unknown. If a tree splits on
// an unknown input, the prediction is the average of both subtrees. Each subtree is weighted by its
// fraction of the training rows.
func (e *Ensemble) Predict(params, x, out []float32) {
	clear(out)
	e.model(params).addTrees(0, x, out)
	e.fromRelative(x, out)
}

// addTrees adds the outputs of the finished trees to `out`, starting at tree `first`.
func (m *paramView) addTrees(first int, x, out []float32) {
	e, width := m.Ensemble, len(m.Inputs)
	var b *bitBatch
	for len(out) >= e.outputs {
		rows := min(len(out)/e.outputs, batchRows)
		part, sums := x[:rows*width], out[:rows*e.outputs]
		x, out = x[len(part):], out[len(sums):]
		if b == nil && rows >= minBatchRows {
			b = e.batches.Get().(*bitBatch)
		}
		if b != nil && b.fill(e, part) < 0 {
			b.predict(m, first, sums)
			continue
		}
		for i := range rows {
			for tree, end := first, m.numFinished(); tree < end; tree++ {
				m.walk(tree, 1, 1, part[i*width:][:width], sums[i*e.outputs:][:e.outputs])
			}
		}
	}
	if b != nil {
		e.batches.Put(b)
	}
}

// walk predicts one row with the subtree that starts at the given tree node. It multiplies the
// prediction by `weight` and adds the result to `out`.
func (m *paramView) walk(tree, node int, weight float32, row, out []float32) {
	codes := m.splitsOf(tree)
	for node <= len(codes) {
		s := m.decode(codes[node-1])
		node *= 2
		if s.isLeaf() {
			continue
		}
		v := row[s.input]
		if bin := wordAt(v); float32(bin) != v || bin > m.Inputs[s.input].Bins {
			right := float32(weight * (float32(s.rightEighths) + .5) / shares)
			m.walk(tree, node+1, right, row, out)
			weight -= right
		} else if s.goesRight(bin) {
			node++
		}
	}
	for k, v := range m.leavesOf(tree)[(node-len(codes)-1)*len(out):][:len(out)] {
		out[k] += float32(weight * v)
	}
}

// bitBatch predicts up to 64 rows at once by representing a set of rows as the bits of a word. Each
// tree node splits the rows that reach it with a single AND, which is cheaper than following each
// row separately.
type bitBatch struct {
	binBlock
	// masks holds bit sets of the batch's rows, with MaxBins+1 sets for each ordered input. Set 0
	// contains the rows in which the input is missing. Set t contains the rows whose bin is above
	// the threshold t.
	masks  []uint64
	reach  [2 << MaxDepth]uint64 // the set of rows that reach each node of the current tree
	leafOf [batchRows]uint8
}

const batchRows = 64

func (b *bitBatch) predict(m *paramView, first int, out []float32) {
	b.fillMasks(m.Ensemble)
	for tree, end := first, m.numFinished(); tree < end; tree++ {
		leafOf, leaves := &b.leafOf, m.leavesOf(tree)
		b.route(m, m.splitsOf(tree))
		if m.outputs == 1 {
			for i := range min(len(out), batchRows) {
				out[i] += leaves[leafOf[i]]
			}
			continue
		}
		for i, leaf := range leafOf[:b.rows] {
			row := out[i*m.outputs:][:m.outputs]
			for k, v := range leaves[int(leaf)*len(row):][:len(row)] {
				row[k] += v
			}
		}
	}
}

// fillMasks computes b.masks for the rows of the batch.
func (b *bitBatch) fillMasks(e *Ensemble) {
	b.masks = resize(b.masks, len(e.Inputs)*(MaxBins+1))
	for _, input := range e.binnedInputs {
		if !e.Inputs[input].Ordered {
			continue
		}
		masks := (*[MaxBins + 1]uint64)(b.masks[input*(MaxBins+1):])
		clear(masks[:])
		for i, bin := range b.column(input) {
			masks[uint8(bin)] |= 1 << (i % batchRows)
		}
		var above uint64
		for bin := MaxBins; bin > 0; bin-- {
			masks[bin], above = above, above|masks[bin]
		}
	}
}

// route finds the leaf of each row in a tree.
func (b *bitBatch) route(m *paramView, codes []float32) {
	var leaves [8]uint64 // one byte per row, holding its leaf index
	b.reach[1] = 1<<b.rows - 1
	for first := 1; first < 1<<m.Depth; first *= 2 {
		right := b.level(m, codes[first-1:][:first])
		for k := range leaves {
			leaves[k] = 2*leaves[k] + bitsToBytes[uint8(right>>(8*k))]
		}
	}
	for k, eight := range leaves {
		binary.LittleEndian.PutUint64(b.leafOf[8*k:], eight)
	}
}

// level moves the batch's rows one level down a tree. It returns the bit set of the rows that go to
// a right child. It must decode threshold splits in the same way as paramView.decode.
func (b *bitBatch) level(m *paramView, codes []float32) (all uint64) {
	masks, reach := b.masks, &b.reach
	for place, code := range codes {
		at := uint8(len(codes) + place)
		rows, w := reach[at], uint(int32(code))
		var right uint64
		if code < 0 {
			right = b.inSet(m, code, rows)
		} else if first := w >> inputShift * (MaxBins + 1); first < uint(len(masks)) && uint8(w) > 0 {
			right = rows & (masks[first+w%missingBit] | masks[first]&-uint64(w/missingBit%2))
		}
		reach[2*int(at)], reach[2*int(at)+1], all = rows^right, right, all|right
	}
	return all
}

// inSet returns the subset of rows whose bins are in the category set of a split.
func (b *bitBatch) inSet(m *paramView, code float32, rows uint64) (right uint64) {
	if rows == 0 {
		return 0
	}
	s := m.decode(code)
	if s.set == nil {
		return 0
	}
	for column := b.column(s.input); rows != 0; rows &= rows - 1 {
		i := bits.TrailingZeros64(rows)
		right |= uint64(s.has(uint(column[i]))) << (i % batchRows)
	}
	return right
}

// bitsToBytes is a lookup table that spreads the eight bits of its index over the eight bytes of a
// uint64. Byte i of an entry is 1 if bit i of the index is set, and 0 otherwise.
var bitsToBytes = func() (table [256]uint64) {
	for b := range table {
		for bit := range 8 {
			table[b] |= uint64(b>>bit&1) << (8 * bit)
		}
	}
	return table
}()
