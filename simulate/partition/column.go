package partition

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
)

// Column gives each node the examples of one value of a column, such as a region, a user or a
// device. With fewer nodes than values, random values share a node. With more, the nodes with the
// most examples are split at random. An empty Name stands for the data set's natural column.
type Column struct{ Name string }

// groups returns the group of each example.
func (c Column) groups(x Examples) ([]int32, error) {
	name := c.Name
	if name == "" {
		name = x.Natural
	}
	names := slices.Sorted(maps.Keys(x.Columns))
	switch groups, ok := x.Columns[name]; {
	case ok:
		return groups, nil
	case len(names) == 0:
		return nil, setting.At("kind",
			errors.New("the data set has no columns; want kind iid or dirichlet, for example"))
	case name == "":
		return nil, setting.At("kind",
			fmt.Errorf("the data set has no natural column; want kind column, and column one of %s",
				strings.Join(names, ", ")))
	default:
		return nil, setting.Errorf("column", " %.40q: %s", name, nearest.OneOf(name, names))
	}
}

// Nodes implements Sized: one node for each value that occurs.
func (c Column) Nodes(x Examples) int {
	groups, err := c.groups(x)
	if err != nil {
		return 1 // Divide reports the error
	}
	seen := map[int32]bool{}
	for _, g := range groups {
		seen[g] = true
	}
	return len(seen)
}

// Divide implements Partitioner.
func (c Column) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	groups, err := c.groups(x)
	if err != nil {
		return nil, err
	}
	if len(groups) != len(x.Labels) {
		return nil, fmt.Errorf("column %s has %d values, want %d", c.Name, len(groups),
			len(x.Labels))
	}
	return Regroup(groups, nodes, rng), nil
}

// Regroup gives each node the indices of one group's members, in order of group numbers. With fewer
// nodes than groups it merges groups, with more it splits the largest ones, both at random. nodes
// must be from 1 to len(groups).
func Regroup(groups []int32, nodes int, rng *rand.Rand) [][]int32 {
	byGroup := map[int32][]int32{}
	for i, g := range groups {
		byGroup[g] = append(byGroup[g], int32(i))
	}
	var parts [][]int32
	for _, g := range slices.Sorted(maps.Keys(byGroup)) {
		parts = append(parts, byGroup[g])
	}
	for len(parts) > nodes { // merge the last two of a random order
		rng.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		last := len(parts) - 1
		parts[last-1] = append(slices.Clip(parts[last-1]), parts[last]...)
		parts = parts[:last]
	}
	if len(parts) < nodes {
		parts = splitLargest(parts, nodes, rng)
	}
	return parts
}

// splitLargest splits the largest part at random until there are enough parts. The result is in
// order, the largest first, except for the two parts that were split last: one is at each end.
func splitLargest(parts [][]int32, nodes int, rng *rand.Rand) [][]int32 {
	slices.SortStableFunc(parts, bySizeDescending)
	for {
		whole := slices.Clone(parts[0])
		shuffle(whole, rng)
		half := len(whole) / 2
		first, second := whole[:half:half], whole[half:]
		parts[0] = first
		if len(parts) == nodes-1 {
			return append(parts, second)
		}
		parts = parts[1:]
		before, _ := slices.BinarySearchFunc(parts, first, bySizeDescending)
		parts = slices.Insert(parts, before, first)
		after, _ := slices.BinarySearchFunc(parts, len(second)-1,
			func(p []int32, size int) int { return size - len(p) })
		parts = slices.Insert(parts, after, second)
	}
}

// bySizeDescending compares parts by size, the larger first.
func bySizeDescending(a, b []int32) int { return len(b) - len(a) }
