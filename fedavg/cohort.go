package fedavg

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"choir.example/internal/encoding/canon"
)

// Cohort selects the nodes to invite to a round. It hashes each name with the seed, and takes the
// names with the smallest hashes. The order of the input does not matter. `goal` is the number of
// names to select. If it is 0 or exceeds the number of names, all names are selected. The result is
// a new slice, sorted by name.
func Cohort(seed uint64, names []string, goal int) []string {
	drawn := slices.Clone(names)
	slices.Sort(drawn)
	if goal <= 0 || goal >= len(drawn) {
		return drawn
	}
	type ticket struct {
		name string
		draw [32]byte
	}
	tickets := make([]ticket, len(drawn))
	for i, name := range drawn {
		var w canon.Writer
		w.String("choir/cohort/v1")
		w.Uint(seed)
		w.String(name)
		tickets[i] = ticket{name, sha256.Sum256(w.Buf)}
	}
	slices.SortFunc(tickets, func(a, b ticket) int { return bytes.Compare(a.draw[:], b.draw[:]) })
	drawn = drawn[:goal]
	for i := range drawn {
		drawn[i] = tickets[i].name
	}
	slices.Sort(drawn)
	return drawn
}
