package trees

// router moves rows one level down a decision tree without branch instructions. For each tree node
// in the level and each histogram bin, one bit says whether rows go left or right. The array sizes
// let the compiler omit bounds checks.
type router struct {
	input [256]uint16
	// The `right` array records which histogram bins go to the right child of each tree node in the
	// level. For tree node n, rows in a given bin go right if bit bin%64 of right[bin/64][n] is
	// set.
	right [32][256]uint64
}

// load fills the router's tables from the encoded splits of one tree level.
func (r *router) load(m *paramView, codes []float32) {
	for place, code := range codes {
		s := m.decode(code)
		r.input[place] = uint16(s.input)
		for w := range m.Inputs[s.input].Bins/64 + 1 {
			r.right[w][place] = 0
			if s.threshold > 0 {
				r.right[w][place] = ^uint64(0) << max(s.threshold+1-64*w, 0)
			}
		}
		if s.missingRight {
			r.right[0][place] |= 1
		}
		for k, v := range s.set {
			bits, w, at := uint64(wordAt(v)), k*wordBits/64, k*wordBits%64
			r.right[w][place] |= bits << at
			r.right[w+1][place] |= bits >> (64 - at)
		}
	}
}

// descend moves the rows of a block one level down the tree. It updates the places argument, which
// holds the index of each row's tree node within the level.
//
//go:noinline
func (r *router) descend(bins []uint16, places []uint8) {
	for i, place := range places {
		bin := bins[int(r.input[place])*len(places)+i]
		places[i] = 2*place + uint8(r.right[bin>>6&31][place]>>(bin&63)&1)
	}
}
