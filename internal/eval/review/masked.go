package review

import (
	"cmp"
	"slices"
)

// HideNodes removes details that could identify a single node from a masked job's review. It is
// called before the review reaches the log and the job status. r may be nil.
//
// Only the largest count of out-of-range values is kept, without its column's name, because such
// values can come from a single node that records amounts in cents. Model.WorseRows is rounded: to
// all rows if it was a majority of them, and otherwise to 0.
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
