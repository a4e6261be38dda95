package secagg

import "slices"

// circlesOf partitions sorted nodes into trust circles and the remaining nodes. A circle consists
// of nodes that are connected by mutual pins, in breadth-first order. It also includes the nodes
// that they pin, if those have no pins of their own and are not in an earlier circle. A one-sided
// pin does not connect two circles, so a single owner cannot merge them.
func circlesOf(all []*candidate) (circles [][]*candidate, rest []*candidate) {
	free := make(map[uint64]*candidate, len(all))
	for _, c := range all {
		free[c.id] = c
	}
	taken := map[*candidate]bool{}
	for _, first := range all {
		if !first.pinned || taken[first] {
			continue
		}
		circle := []*candidate{first}
		taken[first] = true
		for i := 0; i < len(circle); i++ {
			known := len(circle)
			for _, h := range circle[i].hints {
				if c := free[h]; c != nil && !taken[c] && !c.distrusts(circle[i]) {
					circle, taken[c] = append(circle, c), true
					delete(free, h)
				}
			}
			slices.SortFunc(circle[known:], byOrder)
		}
		circles = append(circles, circle)
	}
	return circles, slices.DeleteFunc(all, func(c *candidate) bool { return taken[c] })
}
