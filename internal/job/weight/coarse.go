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

// Min is the smallest public weight (the rounded row count that a node publishes). Two different
// public weights are also at least Min apart.
const Min = 16

// Coarse hides an exact number of rows by rounding it up to one of 16, 32, … 128, 160, 192, 224,
// 256, 320 and so on. These values have at most three significant binary digits. Coarse rounds up
// rather than down because the result is also used as an upper bound on the counts in a node's
// masked update.
func Coarse(rows int64) int64 {
	rows = min(max(rows, 1), fedavg.MaxWeight)
	step := max(int64(1)<<max(bits.Len64(uint64(rows))-3, 0), Min)
	return (rows + step - 1) / step * step
}

// Next returns the rounded weight that a node publishes instead of its number of rows. `last` is
// the weight that the node published before, or 0 if there was none.
//
// The weight rises as soon as the number of rows exceeds it. It falls only if the new weight would
// be less than half the previous one. Without this hysteresis, the weight of a node near a rounding
// boundary would reveal whenever one customer's rows are added or removed.
func Next(last, rows int64) int64 {
	if now := Coarse(rows); now > last || 2*now < last {
		return now
	}
	return last
}
