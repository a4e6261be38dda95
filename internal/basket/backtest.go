package basket

import "slices"

// Later is a basket that a recommender has not seen. It names its items, so that it can be scored
// with another log than the one it came from.
type Later struct {
	Customer float64
	Items    []string
	Given    []string // for a receipt, the items from which the others are to be predicted
}

// TakeTest returns the baskets that consist of Test rows, and then turns all Test rows into Train
// rows. An order whose rows are added between several calls is therefore returned only once.
func (l *Log) TakeTest() (later []Later) {
	for customer, b := range l.baskets {
		if b.use != Test {
			continue
		}
		next := Later{Customer: customer, Items: l.Items.namesOf(slices.Collect(b.items))}
		if l.receipts {
			next.Given = l.Items.namesOf(slices.Collect(basket{lines: l.known(b)}.items))
		}
		later = append(later, next)
	}
	for _, lines := range l.customers.Events {
		for i := range lines {
			if lines[i].use == Test {
				lines[i].use = Train
			}
		}
	}
	return later
}

func (c *Items) namesOf(ids []int32) (names []string) {
	for _, id := range ids {
		names = append(names, c.Name(id))
	}
	return names
}

func (c *Items) addAll(names []string) (ids []int32) {
	for _, name := range names {
		ids = append(ids, c.add(name))
	}
	return ids
}

func (c *Items) linesOf(names []string) (lines []line) {
	for _, item := range c.addAll(names) {
		lines = append(lines, line{item: item, bought: true})
	}
	return lines
}

// Backtest evaluates two predictions of a basket that follows the whole log: r's own, and a given
// one. That consists of two lists of at most TopK items, without and with Query.OnlyNew. Without
// Options.Repeats, ok is false if the basket has no new item. r must have no catalogue.
func (r *Recommender) Backtest(b Later, all, onlyNew []string) (own, given Outcome, ok bool) {
	l := r.Log
	// Unknown items get ids. Neither r nor a baseline recommends them, because they have no sales.
	allIDs, newIDs := l.Items.addAll(all), l.Items.addAll(onlyNew)
	bought, known := basket{lines: l.Items.linesOf(b.Items)}, l.Items.linesOf(b.Given)
	l.settle()
	r.predictFrom(r.served, append(known, l.history(b.Customer)...))
	t := &target{has: make([]bool, l.Items.Len())}
	t.set(bought, &r.signals, r.Repeats)
	own = r.measure(b.Customer, t, r.choice)
	given, ok = own, t.all > 0
	given.Served = t.ndcg(allIDs, t.all)
	t.set(bought, &r.signals, false)
	given.ServedNew = t.ndcg(newIDs, t.new)
	return own, given, ok
}
