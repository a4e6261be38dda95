package partition

import (
	"math/rand/v2"

	"choir.example/internal/data/schemas"
)

// Rows divides rows among nodes, given the group number of each row. Each node gets one group, in
// order of group number. If there are fewer nodes than groups, groups are merged; if there are
// more, the largest groups are split. Merging and splitting are random and depend on the seed.
// Every row goes to exactly one node. The number of nodes must be between 1 and len(rows).
func Rows(rows []schemas.Row, groups []int, nodes int, seed uint64) [][]schemas.Row {
	of := make([]int32, len(rows))
	for i, g := range groups {
		of[i] = int32(g)
	}
	rng := rand.New(rand.NewPCG(seed, 0x7061727469))
	var parts [][]schemas.Row
	for _, places := range regroup(of, nodes, rng) {
		var part []schemas.Row
		for _, i := range places {
			part = append(part, rows[i])
		}
		parts = append(parts, part)
	}
	return parts
}
