package trees

// block holds the bins of some rows, one input after the other.
type block struct {
	rows int
	bins []uint16
}

// blockRows is the most rows in a block. Its bins and gradients stay in the processor's cache while
// all trees of a step read them.
const blockRows = 4096

func (b block) column(input int) []uint16 { return b.bins[input*b.rows:][:b.rows] }

// fill reads rows of inputs. It returns the index of the first value that is no bin, or -1.
func (b *block) fill(e *Ensemble, x []float32) int {
	width := len(e.Inputs)
	b.rows, b.bins = len(x)/width, sized(b.bins, len(x))
	for _, input := range e.read {
		column, top := b.column(input), float32(e.Inputs[input].Bins)
		for i := range column {
			v := x[i*width+input]
			if column[i] = uint16(v); !(v >= 0 && v <= top) || float32(column[i]) != v {
				return i*width + input
			}
		}
	}
	return -1
}

// sized returns a slice of length n with any content, in the memory of s if that is enough.
func sized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// router takes a block of rows down a tree without a branch. It has a bit for each node and bin.
// The sizes of its arrays spare the checks of indices.
type router struct {
	levels int
	input  [1 << MaxDepth]uint16
	right  [32][1 << MaxDepth]uint64 // by bin/64, then by node
}

// load prepares the first levels of a tree.
func (r *router) load(m *model, tree, levels int) {
	r.levels = levels
	for i, code := range m.splitsOf(tree)[:1<<levels-1] {
		node, s := i+1, m.decode(code)
		if s.none() {
			s.input = m.read[0]
		}
		r.input[node] = uint16(s.input)
		for w := range m.Inputs[s.input].Bins/64 + 1 {
			r.right[w][node] = 0
			if s.threshold > 0 {
				r.right[w][node] = ^uint64(0) << max(s.threshold+1-64*w, 0)
			}
		}
		if s.missingRight {
			r.right[0][node] |= 1
		}
		for k, v := range s.set {
			bits, w, at := uint64(word(v)), k*wordBits/64, k*wordBits%64
			r.right[w][node] |= bits << at
			r.right[w+1][node] |= bits >> (64 - at)
		}
	}
}

// route returns for each row its place among the nodes of the level below the loaded ones.
func (r *router) route(b block, places []uint8) []uint8 {
	places = places[:b.rows]
	clear(places)
	for level := range r.levels {
		r.descend(b, places, 1<<level)
	}
	return places
}

// descend moves rows down from the level that begins with the node first.
func (r *router) descend(b block, places []uint8, first uint8) {
	bins, rows := b.bins, len(places)
	for i, place := range places {
		node := first + place
		bin := bins[int(r.input[node])*rows+i]
		var right uint8
		if r.right[bin>>6&31][node]&(1<<(bin&63)) != 0 {
			right = 1
		}
		places[i] = 2*place + right
	}
}

// addTree adds the leaves of the loaded tree to the outputs of a block's rows.
func (r *router) addTree(b block, places []uint8, leaves, out []float32) {
	places = r.route(b, places)
	if len(out) == len(places) {
		for i, leaf := range places {
			out[i] += leaves[leaf]
		}
		return
	}
	width := len(out) / len(places)
	for i, leaf := range places {
		row := out[i*width:][:width]
		for k, v := range leaves[int(leaf)*width:][:width] {
			row[k] += v
		}
	}
}
