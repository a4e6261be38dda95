package secagg

import "slices"

// circlesOf divides sorted nodes into circles and the rest. A circle is the nodes that are linked
// by mutual pins, nearest first, and the nodes without pins that they list and that no earlier
// circle took. A pin that is not returned links no circles, so one owner cannot merge them.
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
