package kernel

// Branch is the split of one node of a decision tree. A row goes right if bit bin%64 of
// Right[bin/64] is set, where bin is the row's value of the input.
type Branch struct {
	Input  int
	MaxBin int // the input's highest bin, below 2048
	Right  [32]uint64
}

const (
	branchLanes = 64   // the vector kernel takes a multiple of this many rows
	branchRows  = 4096 // number of rows that stay in the CPU cache while all nodes read them
)

// Descend moves rows one level down a tree. places[i] is the index of row i's node in `level`,
// which has at most 128 nodes. Node n has the children 2n and 2n+1. `bins` holds the rows' inputs
// in column-major order. The result is the same on every path.
func Descend(places []uint8, bins []uint16, level []Branch) {
	rows, whole := len(places), 0
	// The vector kernel reads all rows once per node, so it pays only up to some number of nodes.
	if active.boosting.branch != nil && len(level) <= 2*active.width && !hasWideInput(level) {
		whole = rows &^ (branchLanes - 1)
	}
	for from := 0; from < whole; from += branchRows {
		to := min(from+branchRows, whole)
		// Start with the last node, so that no row's child is taken for a node that is still to come.
		for node := len(level) - 1; node >= 0; node-- {
			b := &level[node]
			column := bins[b.Input*rows : (b.Input+1)*rows]
			active.boosting.branch(places[from:to], column[from:to], &b.Right, uint8(node))
		}
	}
	for i := whole; i < rows; i++ {
		b := &level[places[i]]
		bin := bins[b.Input*rows+i]
		places[i] = 2*places[i] + uint8(b.Right[bin/64%32]>>(bin%64)&1)
	}
}

// hasWideInput reports whether some node splits on an input whose bins do not fit in a byte.
func hasWideInput(level []Branch) bool {
	for i := range level {
		if level[i].MaxBin > 255 {
			return true
		}
	}
	return false
}
