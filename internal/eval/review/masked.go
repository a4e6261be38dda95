package review

import (
	"cmp"
	"slices"
)

// HideNodes takes the review of a masked job and removes details that could identify a single node.
// It is called before the review is written to the log and shown in the job status. r may be nil.
//
// A column's out-of-range values can all come from one node, for example one that records amounts
// in cents. HideNodes therefore keeps only the largest count of such values, without the column's
// name.
//
// It also rounds each model's WorseRows count. A count above half of the compared rows becomes the
// number of compared rows. Any other count becomes 0.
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
