// Package weight computes the public weight of a node in a masked job. Other nodes, the
// coordinators and the audit log see this weight, so it must not reveal the node's exact number of
// rows:
//
//	public = weight.Next(public, rows)
//
// Weights also bound the fraction of a masked sum that can come from one node; see Sum.MaxShare.
// The package has no state.
package weight

import (
	"math/bits"

	"choir.example/fedavg"
)

// Min is the smallest public weight, and also the smallest difference between two public weights.
const Min = 16

// Coarse rounds a number of rows up to three significant binary digits: 16, 32, … 128, 160, 192,
// 224, 256, 320 and so on. It rounds up because the weight is an upper bound for a node's
// statistics and counts.
func Coarse(rows int64) int64 {
	rows = min(max(rows, 1), fedavg.MaxWeight)
	step := max(int64(1)<<max(bits.Len64(uint64(rows))-3, 0), Min)
	return (rows + step - 1) / step * step
}

// Next returns a node's new public weight, given its previous weight (0 if there was none) and its
// number of rows. The weight rises as soon as the number of rows exceeds it. It falls only if the
// new weight would be less than half the previous one. Without this hysteresis, the weight would
// reveal each customer whose rows move the count across a rounding boundary.
func Next(last, rows int64) int64 {
	if now := Coarse(rows); now > last || 2*now < last {
		return now
	}
	return last
}
