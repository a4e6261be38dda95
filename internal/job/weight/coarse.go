// Package weight has the arithmetic of a masked node's public weight. Peers, coordinators and the
// audit log see that weight, so it must not count the node's rows:
//
//	public = weight.Next(public, rows)
//
// Weights also say how much of a masked sum one node can be: see MaxShare. The package keeps no
// state.
package weight

import (
	"math/bits"

	"choir.example/fedavg"
)

// Min is the smallest public weight, and the smallest distance between two of them.
const Min = 16

// Coarse rounds a number of rows up to three binary digits: 16, 32, … 128, 160, 192, 224, 256, 320
// and so on. It rounds up because the weight bounds a node's statistics and counts.
func Coarse(rows int64) int64 {
	rows = min(max(rows, 1), fedavg.MaxWeight)
	step := max(int64(1)<<max(bits.Len64(uint64(rows))-3, 0), Min)
	return (rows + step - 1) / step * step
}

// Next returns the public weight that follows the last one, which is 0 if there was none. It rises
// when the rows outgrow it, and falls only when less than half of it would do. Rounding alone would
// show each customer who takes the rows across a boundary.
func Next(last, rows int64) int64 {
	if now := Coarse(rows); now > last || 2*now < last {
		return now
	}
	return last
}
