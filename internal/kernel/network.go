package kernel

// Lanes is the number of columns in a tile, which is the int32 matrix that a sorting network sorts.
// A tile always has this many columns, even if some are unused.
const Lanes = 64

// Network is a sorting network that sorts all columns of a tile at once, without branches. It is a
// fixed list of row pairs that does not depend on the data (Knuth, The Art of Computer Programming,
// vol. 3, §5.3.4). For each pair, the smaller values move to the first row and the larger values to
// the second. A Network is immutable.
type Network struct {
	rows  int
	pairs []int32 // two row indices per pair
}

// NewNetwork returns a network that moves the values with ranks lo to hi-1 in each column to rows
// lo to hi-1. Smaller values move to earlier rows and larger values to later rows. If lo is 0 and
// hi is rows, the network sorts the columns completely. Otherwise the order within each of the
// three ranges is undefined, which needs fewer comparisons.
//
// The network is Batcher's merge exchange (Knuth, §5.2.2, algorithm M) for any number of rows,
// without the pairs that do not affect the result.
func NewNetwork(rows, lo, hi int) *Network {
	if rows < 0 || lo < 0 || hi < lo || hi > rows {
		panic("kernel: invalid row range for a sorting network; expected 0 <= lo <= hi <= rows")
	}
	n := &Network{rows: rows}
	for i, j := range mergeExchange(rows) {
		n.pairs = append(n.pairs, int32(i), int32(j))
	}
	if lo > 0 || hi < rows {
		n.prune(lo, hi)
	}
	return n
}

// Rows returns the number of rows in a tile.
func (n *Network) Rows() int { return n.rows }

// mergeExchange yields the pairs of rows that Batcher's merge exchange sort compares, in the order
// of comparison.
func mergeExchange(rows int) func(yield func(i, j int) bool) {
	return func(yield func(i, j int) bool) {
		top := 1
		for 2*top < rows {
			top *= 2
		}
		for p := top; p > 0; p /= 2 {
			for q, r, d := top, 0, p; ; q, r, d = q/2, p, q-p {
				for i := range rows - d {
					if i&p == r && !yield(i, i+d) {
						return
					}
				}
				if q == p {
					break
				}
			}
		}
	}
}

// prune removes the comparisons that a partial sort does not need. A partial sort only moves each
// value into the correct range of rows: [0, lo), [lo, hi) or [hi, rows). The order within a range
// does not matter. prune visits the comparisons from last to first. It drops a comparison between
// two rows of the same range, unless it has kept a later comparison that uses either row.
func (n *Network) prune(lo, hi int) {
	// part[i] is the index (0, 1 or 2) of the range that contains row i. Once a comparison that
	// involves the row is kept, part[i] is set to the constant `used`.
	part := make([]int, n.rows)
	for i := range part {
		if i >= lo {
			part[i]++
		}
		if i >= hi {
			part[i]++
		}
	}
	const used = 3
	kept := len(n.pairs)
	for at := len(n.pairs) - 2; at >= 0; at -= 2 {
		i, j := n.pairs[at], n.pairs[at+1]
		if part[i] == part[j] && part[i] != used {
			continue
		}
		part[i], part[j] = used, used
		kept -= 2
		n.pairs[kept], n.pairs[kept+1] = i, j
	}
	n.pairs = append([]int32(nil), n.pairs[kept:]...)
}

// pairsInCall is the maximum number of row comparisons in one assembly call. Calls must be short,
// because the Go scheduler cannot preempt assembly code.
const pairsInCall = 4096

// Sort runs the network on a tile, which has Lanes elements per row. Each column is sorted
// independently.
func (n *Network) Sort(tile []int32) {
	tile = tile[:n.rows*Lanes]
	for pairs := n.pairs; len(pairs) > 0; {
		part := pairs[:min(len(pairs), 2*pairsInCall)]
		active.exchange(tile, part)
		pairs = pairs[len(part):]
	}
}

// AddRows adds every row of a tile to sum, column by column.
func AddRows(sum *[Lanes]int64, tile []int32) {
	for len(tile) > 0 {
		part := tile[:min(len(tile), block)]
		active.addRows(sum, part)
		tile = tile[len(part):]
	}
}
