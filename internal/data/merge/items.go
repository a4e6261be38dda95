package merge

import "choir.example/internal/data/schemas"

// limitItems shortens a recommender's list to the items that fit in a job. Drafts have no counts,
// so it prefers the items that most drafts list, and otherwise takes from the drafts in turn.
func (m *merger) limitItems() {
	if !m.out.Baskets || schemas.ColumnIndex(m.out, m.out.Label) < 0 {
		return
	}
	drafts := map[string]int{}
	position := map[string]int{}
	for _, d := range m.drafts {
		for i, item := range d.Schema.LabelColumn().Categories {
			drafts[item]++
			position[item] = i
		}
	}
	label := m.out.LabelColumn()
	listed := schemas.BestThatFit(nil, label.Categories,
		func(item string) int { return drafts[item]*schemas.MaxNames - position[item] })
	if len(listed) < len(label.Categories) {
		m.warn("column %s lists %d of the drafts' %d items, which is all that fit in a job; each node "+
			"recommends the others from its own counts", label.Name, len(listed),
			len(label.Categories))
		schemas.SetList(m.out, label, listed)
	}
}
