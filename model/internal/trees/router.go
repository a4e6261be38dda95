package trees

// router moves rows one level down a decision tree without branch instructions.
type router struct {
	nodes int
	input [256]uint16
	// start[n] is the position in `child` of the table of tree node n. The table maps each bin of the
	// node's input to the child that its rows go to, as an index within the next level.
	start [256]uint32
	child []uint8
}

// load fills the router's tables from the encoded splits of one tree level.
func (r *router) load(m *paramView, codes []float32) {
	r.nodes = len(codes)
	r.child = r.child[:0]
	for place, code := range codes {
		s := m.decode(code)
		start, bins := len(r.child), m.Inputs[s.input].Bins+1
		r.input[place] = uint16(s.input)
		r.start[place] = uint32(start)
		r.child = append(r.child, make([]uint8, bins)...)
		table, left := r.child[start:], uint8(2*place)
		fillBytes(table, left)
		if s.threshold > 0 {
			fillBytes(table[min(s.threshold+1, bins):], left+1)
		}
		if s.missingRight {
			table[0] = left + 1
		}
		for k, v := range s.set {
			bits := wordAt(v)
			for bin := k * wordBits; bin < min((k+1)*wordBits, bins); bin++ {
				table[bin] += uint8(bits & 1)
				bits >>= 1
			}
		}
	}
}

func fillBytes(s []uint8, v uint8) {
	if len(s) > 0 {
		s[0] = v
	}
	for n := 1; n < len(s); n *= 2 {
		copy(s[n:], s[:n])
	}
}

// descend moves the rows of a block one level down the tree. It updates the places argument, which
// holds the index of each row's tree node within the level.
//
//go:noinline
func (r *router) descend(bins []uint16, places []uint8) {
	var nodes [256]struct{ column, table uint32 }
	for place := range r.nodes {
		nodes[place].column = uint32(int(r.input[place]) * len(places))
		nodes[place].table = r.start[place]
	}
	child := r.child
	for i, place := range places {
		node := &nodes[place]
		places[i] = child[node.table+uint32(bins[int(node.column)+i])]
	}
}
