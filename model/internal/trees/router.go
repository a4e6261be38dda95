package trees

// router moves rows one level down a tree without branching. It stores one direction bit for each
// tree node in the level and each bin. Its arrays are sized so that the compiler can omit bounds
// checks.
type router struct {
	input [256]uint16
	right [32][256]uint64 // indexed by bin/64, then by node index within the level
}

// load prepares the router for a tree level with the given split codes.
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
