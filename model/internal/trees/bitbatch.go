package trees

import "encoding/binary"

// bitBatch predicts up to 64 rows at once by representing a set of rows as the bits of a word. Each
// tree node splits the rows that reach it with a single AND, which is cheaper than following each
// row separately.
type bitBatch struct {
	right  []uint64              // for each split of the plan, the rows that it sends right
	reach  [2 << MaxDepth]uint64 // the set of rows that reach each node of the current tree
	leafOf [batchRows]uint8
}

const batchRows = 64

// decide applies every split of the plan to the rows in x. It returns false if a split reads a
// value that is not a valid bin number.
func (b *bitBatch) decide(e *Ensemble, plan *batchPlan, x []float32) bool {
	b.right = resize(b.right, groupSplits*plan.groups)
	width := len(e.Inputs)
	rows := len(x) / width
	var bins [batchRows]uint16
	for _, in := range plan.inputs {
		top := uint32(e.Inputs[in.input].Bins)
		for i := range bins[:rows] {
			v := x[i*width+in.input]
			bin := int32(v)
			if uint32(bin) > top || float32(bin) != v {
				return false
			}
			bins[i] = uint16(bin)
		}
		for _, g := range in.groups {
			matrix := (*bitMatrix)(b.right[g.start:])
			for i, bin := range &bins {
				matrix[i] = g.right[bin]
			}
			matrix.transpose()
		}
	}
	return true
}

// addLeaves adds each row's leaf in each tree of the plan to `out`. It must follow decide.
func (b *bitBatch) addLeaves(m *paramView, plan *batchPlan, out []float32) {
	nodes := 1<<m.Depth - 1
	for n := range len(plan.splitOf) / nodes {
		b.route(plan.splitOf[n*nodes:][:nodes])
		leaves := m.leavesOf(plan.first + n)
		if m.outputs == 1 {
			for i, leaf := range b.leafOf[:len(out)] {
				out[i] += leaves[leaf]
			}
			continue
		}
		for i, leaf := range b.leafOf[:len(out)/m.outputs] {
			row := out[i*m.outputs:][:m.outputs]
			for k, v := range leaves[int(leaf)*len(row):][:len(row)] {
				row[k] += v
			}
		}
	}
}

// route finds the leaf of each row in a tree, given the split of each tree node.
func (b *bitBatch) route(splitOf []uint32) {
	var leaves [8]uint64 // one byte per row, holding its leaf index
	b.reach[1] = ^uint64(0)
	for first := 1; first <= len(splitOf); first *= 2 {
		right := b.level(splitOf[first-1:][:first])
		for k := range leaves {
			leaves[k] = 2*leaves[k] + bitsToBytes[uint8(right)]
			right >>= 8
		}
	}
	for k, eight := range leaves {
		binary.LittleEndian.PutUint64(b.leafOf[8*k:], eight)
	}
}

// level moves the batch's rows one level down a tree. It returns the bit set of the rows that go to
// a right child.
func (b *bitBatch) level(splitOf []uint32) (all uint64) {
	decided := b.right
	for place, split := range splitOf {
		at := int(uint8(len(splitOf) + place))
		rows := b.reach[at]
		right := rows & decided[split]
		b.reach[2*at], b.reach[2*at+1] = rows^right, right
		all |= right
	}
	return all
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
