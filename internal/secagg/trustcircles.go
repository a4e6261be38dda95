package secagg

import "slices"

// circlesOf divides the given sorted nodes into trust circles, and also returns the nodes that are
// in no circle. A trust circle is a set of nodes that are connected by pinning each other as
// trusted peers. Each circle lists its nodes in breadth-first order.
//
// A node that pins no peers itself joins the first circle that has a member who pins it. Two
// circles merge only if there are pins in both directions, so a single node owner cannot merge
// them.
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
