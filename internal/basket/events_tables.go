package basket

import (
	"cmp"
	"iter"
	"slices"
)

// pairShrinkage is added to the total of an item's pairs, so that an item with few visitors leaves
// most of its weight to the other signals.
const pairShrinkage = 5

// EventWidth is Width for an event log.
func EventWidth(ids int) int { return max(min(128, ids, 1<<22/3/max(ids, 1)), 1) }

// ViewEvents is View for the model of an event log, which has one more table.
func ViewEvents(params []float32, ids int) Model {
	n := ids * ((len(params)/ids - 2) / 3)
	m := View(params[:len(params)-n], ids)
	m.nearby = params[len(params)-n:]
	return m
}

// link holds the visitors who went from one item directly to another, and who had the two nearby. In
// a model, both are shares of the first item's totals.
type link struct{ after, nearby float32 }

func (l link) sum() float32 { return l.after + l.nearby }

type step struct {
	from, to int32
	link
}

// steps yields up to `limit` neighbours of an item, strongest first.
func (m Model) steps(item int32, limit int) iter.Seq2[int32, link] {
	return func(yield func(int32, link) bool) {
		from := min(int(item), m.ids()) * m.width
		for at := from; at < min(from+min(limit, m.width), len(m.neighbours)); at++ {
			if m.neighbours[at] == 0 || !yield(int32(m.neighbours[at]), link{m.weights[at], m.nearby[at]}) {
				return
			}
		}
	}
}

// setEventTables turns summed counts into each item's shares of the items that follow it, and of
// those near it. Both tables have the same neighbours. Counts below MinCustomers are dropped first.
func (m Model) setEventTables(sum []int64) {
	clear(m.weights)
	clear(m.neighbours)
	clear(m.nearby)
	ids, frequent, rank := m.ids(), m.frequent(), m.ranks()
	afterAt, nearbyAt, rareAt := eventSections(ids)
	rare, n := m.rareSteps(sum[rareAt:], rank), min(ids, maxFrequentEvents)
	var row []step
	for a := range int32(ids) {
		row = row[:0]
		for ; len(rare) > 0 && rare[0].from == a; rare = rare[1:] {
			row = append(row, rare[0])
		}
		for i, j := rank[a], 0; i >= 0 && j < len(frequent); j++ {
			counts := link{reliable(sum[afterAt+i*n+j]), reliable(sum[nearbyAt+lowerAt(i, j)])}
			if i != j && counts.sum() > 0 {
				row = append(row, step{a, frequent[j], counts})
			}
		}
		m.setEventRow(a, row)
	}
}

// reliable returns a count, or 0 if it is below MinCustomers.
func reliable(visitors int64) float32 { return float32(dropRare(visitors)) }

// rareSteps decodes a sum of sketches, and sorts the result by item.
func (m Model) rareSteps(sum []int64, rank []int) (steps []step) {
	ids := int32(m.ids())
	pairs := decodeSketch(sum, 2*m.ids())
	steps = make([]step, 0, 2*len(pairs))
	for _, p := range pairs {
		count, a, b := reliable(int64(p.count)), p.a, p.b%ids
		switch {
		case count == 0 || a >= ids || b == 0 || a == b || min(rank[a], rank[b]) >= 0:
		case p.b >= ids:
			steps = append(steps, step{a, b, link{after: count}})
		default:
			steps = append(steps, step{a, b, link{nearby: count}}, step{b, a, link{nearby: count}})
		}
	}
	slices.SortStableFunc(steps, func(s, t step) int {
		return cmp.Or(cmp.Compare(s.from, t.from), cmp.Compare(s.to, t.to))
	})
	merged := steps[:0]
	for _, s := range steps {
		if n := len(merged) - 1; n >= 0 && merged[n].from == s.from && merged[n].to == s.to {
			merged[n].after, merged[n].nearby = merged[n].after+s.after, merged[n].nearby+s.nearby
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// setEventRow keeps the neighbours with the largest sums of both shares.
func (m Model) setEventRow(item int32, row []step) {
	var after, nearby float32 = pairShrinkage, pairShrinkage
	for _, s := range row {
		after, nearby = after+s.after, nearby+s.nearby
	}
	for i := range row {
		row[i].after, row[i].nearby = row[i].after/after, row[i].nearby/nearby
	}
	slices.SortFunc(row, func(s, t step) int {
		return cmp.Or(cmp.Compare(t.sum(), s.sum()), cmp.Compare(s.to, t.to))
	})
	for k, s := range row[:min(len(row), m.width)] {
		at := int(item)*m.width + k
		m.neighbours[at], m.weights[at], m.nearby[at] = float32(s.to), s.after, s.nearby
	}
}
