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

// Column partitions examples by their value in one column, so that each node gets one region, user
// or device, for example. If there are fewer nodes than values, some nodes get several values,
// chosen at random. If there are more nodes than values, the largest groups of examples are split
// at random. If Name is empty, the column that identifies the examples' owners (Examples.Natural)
// is used.
type Column struct{ Name string }

// groups returns, for each example, the index of its value in the column.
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
			errors.New("the data set has no columns to partition by; use another kind, such as iid or "+
				"dirichlet"))
	case name == "":
		return nil, setting.At("kind",
			fmt.Errorf("the data set has no column that identifies the examples' owners; use kind: "+
				"column, and set partition.column to one of %s",
				strings.Join(names, ", ")))
	default:
		return nil, setting.Errorf("column", " %.40q: %s", name, nearest.OneOf(name, names))
	}
}

// Nodes implements Sized. It returns the number of distinct values in the column.
func (c Column) Nodes(x Examples) int {
	groups, err := c.groups(x)
	if err != nil {
		// This method has no error result. Divide is called later and reports the same error.
		return 1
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
		return nil, fmt.Errorf("column %s has %d values; expected %d, one for each example",
			c.Name, len(groups),
			len(x.Labels))
	}
	return regroup(groups, nodes, rng), nil
}

// regroup returns the example indices of each node, given the group of each example. Normally each
// node gets one group, in order of group number. If there are fewer nodes than groups, random
// groups are merged. If there are more, the largest groups are split at random. nodes must be
// between 1 and len(groups).
func regroup(groups []int32, nodes int, rng *rand.Rand) [][]int32 {
	byGroup := map[int32][]int32{}
	for i, g := range groups {
		byGroup[g] = append(byGroup[g], int32(i))
	}
	var parts [][]int32
	for _, g := range slices.Sorted(maps.Keys(byGroup)) {
		parts = append(parts, byGroup[g])
	}
	for len(parts) > nodes { // merge two random parts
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

// splitLargest repeatedly splits the largest list of examples in half at random, until there is one
// list per node. The result is sorted by decreasing size, except that the two halves of the last
// split are placed first and last.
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
