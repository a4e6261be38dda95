package kernel

// Lanes is the number of columns in a tile. Unused ones are present as well.
const Lanes = 64

// Network is a sorting network: it sorts all columns of a tile at once, without branches. It is a
// list of pairs of rows; for each pair, the smaller values move to the first row and the larger
// ones to the second. The pairs do not depend on the values (Knuth, The Art of Computer
// Programming, vol. 3, §5.3.4). It is immutable.
type Network struct {
	rows  int
	pairs []int32 // two rows a pair
}

// NewNetwork returns a network that moves the values with ranks lo to hi-1 of each column to the
// rows lo to hi-1, with smaller values above them and larger ones below. With lo 0 and hi equal to
// rows it sorts the columns. Otherwise the order within each of the three parts is undefined, which
// takes fewer pairs. It is Batcher's merge exchange (Knuth, §5.2.2, algorithm M) for any number of
// rows, without the pairs that have no effect on the result.
func NewNetwork(rows, lo, hi int) *Network {
	if rows < 0 || lo < 0 || hi < lo || hi > rows {
		panic("kernel: no such rows of a network")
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

// Rows is the number of rows in a tile.
func (n *Network) Rows() int { return n.rows }

// mergeExchange yields Batcher's pairs in order.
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

// prune walks from the last pair to the first. It drops a pair if both rows end in the same part
// and no later pair uses them, because such a pair would only change the order within the part.
func (n *Network) prune(lo, hi int) {
	part := make([]int, n.rows) // 0, 1 or 2; used if a kept pair reads the row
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

// pairsInCall is the largest number of pairs in one call, which is not preempted.
const pairsInCall = 4096

// Sort runs the network on a tile, rows of Lanes elements whose columns are sorted separately.
func (n *Network) Sort(tile []int32) {
	tile = tile[:n.rows*Lanes]
	for pairs := n.pairs; len(pairs) > 0; {
		part := pairs[:min(len(pairs), 2*pairsInCall)]
		active.exchange(tile, part)
		pairs = pairs[len(part):]
	}
}

// AddRows is sum += each row of a tile, column by column.
func AddRows(sum *[Lanes]int64, tile []int32) {
	for len(tile) > 0 {
		part := tile[:min(len(tile), block)]
		active.addRows(sum, part)
		tile = tile[len(part):]
	}
}
