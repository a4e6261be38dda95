package review

import (
	"cmp"
	"slices"
)

// HideNodes takes out of a masked job's review what may tell of one node, before the log and the
// status get it. The column that is farthest beyond the statistics loses its name, since one shop
// in cents can cause that. WorseRows says only whether they are most rows. r may be nil.
func (r *Review) HideNodes() {
	if r == nil {
		return
	}
	for i := range r.Models {
		m := &r.Models[i]
		if 2*m.WorseRows > m.Gain.Count {
			m.WorseRows = m.Gain.Count
		} else {
			m.WorseRows = 0
		}
	}
	var named []Column
	for _, c := range r.Columns {
		c.Beyond = 0
		if c != (Column{Name: c.Name}) {
			named = append(named, c)
		}
	}
	slices.SortFunc(named, func(a, b Column) int {
		return cmp.Or(cmp.Compare(b.LeftOutRows, a.LeftOutRows),
			cmp.Compare(b.LeftOutValues, a.LeftOutValues), cmp.Compare(a.Name, b.Name))
	})
	if at := r.worstOutOfRange(); at >= 0 {
		named = append(named[:min(len(named), MaxColumns-1)], Column{Beyond: r.Columns[at].Beyond})
	}
	r.Columns = named
}
