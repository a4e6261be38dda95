package replay

import (
	"encoding/json"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// query is a row to predict. For a recommender it says what the customer had bought until
// then. That includes the period's earlier rows, as a till knows the basket before the node does.
type query struct {
	Row
	customer *customer // nil unless the label is an item
	before   int       // number of the buyer's purchases before this one
	stored   int       // number of those that the node has
}

// customer has the purchases of one customer on one node.
type customer struct {
	items []string       // the oldest first
	first map[string]int // index of each item's first purchase
}

// customers has the customers of one node, by name.
type customers map[string]*customer

// historyColumn returns the column that has the history of a recommender's label, or nil.
func historyColumn(s *schemas.Schema) *schemas.Column {
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Of == s.Label })
	if at < 0 {
		return nil
	}
	return &s.Columns[at]
}

// queries returns the questions of rows that a node gets next, and notes their purchases.
func (all customers) queries(t *table, rows []Row) []query {
	queries, stored := make([]query, len(rows)), map[*customer]int{}
	for i, r := range rows {
		queries[i].Row = r
		if t.history == nil {
			continue
		}
		c, item := all[r[t.owner]], r[t.label]
		if c == nil {
			c = &customer{first: map[string]int{}}
			all[r[t.owner]] = c
		}
		if _, known := stored[c]; !known {
			stored[c] = len(c.items)
		}
		queries[i] = query{r, c, len(c.items), stored[c]}
		if _, known := c.first[item]; !known {
			c.first[item] = len(c.items)
		}
		c.items = append(c.items, item)
	}
	return queries
}

// purchases returns the earlier purchases, the oldest first.
func (q query) purchases() []string { return q.customer.items[:q.before] }

// hasBought reports whether the customer had bought an item before.
func (q query) hasBought(item string) bool {
	at, bought := q.customer.first[item]
	return bought && at < q.before
}

// boughtThisPeriod reports whether the customer has an item, and the node has no row that says so.
func (q query) boughtThisPeriod(item string) bool {
	return q.hasBought(item) && q.customer.first[item] >= q.stored
}

// history returns the newest purchases as the value of an input; nil if there are none.
func (q query) history(t *table) any {
	if q.before == 0 {
		return nil
	}
	newest := q.purchases()[max(q.before-t.history.Length, 0):]
	if len(t.schema.LabelColumn().Categories) == 0 {
		return strings.Join(newest, " ")
	}
	text, _ := json.Marshal(newest) // exact also for names with spaces; strings cannot fail
	return string(text)
}
