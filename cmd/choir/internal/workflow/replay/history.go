package replay

import (
	"encoding/json"
	"slices"
	"strings"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// query is a row to predict. For a recommender, it also holds the customer's earlier purchases.
// These include purchases that the node has not imported yet, because a real checkout system would
// already know about them.
type query struct {
	Row
	features []float64      // nil without history features
	naive    *history.Naive // nil unless the rows are time series
	table    *totals.Table  // the node's totals over the whole file; nil unless the row is one
	customer *customer      // nil unless the label is an item
	before   int            // number of the customer's purchases before this one
	stored   int            // number of the customer's earlier purchases that the node has imported
}

// customer holds the purchases of one customer on one node.
type customer struct {
	items []string       // oldest first
	first map[string]int // index of each item's first purchase
}

// customers holds the customers of one node, by name.
type customers map[string]*customer

// historyColumn returns the column that lists a customer's earlier items in a recommender's schema.
// It returns nil if there is no such column.
func historyColumn(s *schemas.Schema) *schemas.Column {
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Of == s.Label })
	if at < 0 {
		return nil
	}
	return &s.Columns[at]
}

// queries builds a prediction query for each row that a node is about to receive, and adds the
// rows' purchases to the customers' histories.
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
		queries[i] = query{Row: r, customer: c, before: len(c.items), stored: stored[c]}
		if _, known := c.first[item]; !known {
			c.first[item] = len(c.items)
		}
		c.items = append(c.items, item)
	}
	return queries
}

// purchases returns the customer's earlier purchases, oldest first.
func (q query) purchases() []string { return q.customer.items[:q.before] }

// hasBought reports whether the customer had bought an item before.
func (q query) hasBought(item string) bool {
	at, bought := q.customer.first[item]
	return bought && at < q.before
}

// boughtThisPeriod reports whether the customer first bought the item earlier in this period, so
// that the node has not yet imported the purchase.
func (q query) boughtThisPeriod(item string) bool {
	return q.hasBought(item) && q.customer.first[item] >= q.stored
}

// history returns the most recent purchases formatted as a model input, or nil if there are none.
func (q query) history(t *table) any {
	if q.before == 0 {
		return nil
	}
	newest := q.purchases()[max(q.before-t.history.Length, 0):]
	if len(t.schema.LabelColumn().Categories) == 0 {
		return strings.Join(newest, " ")
	}
	// Use JSON, which preserves item names that contain spaces. Marshalling strings cannot fail.
	text, _ := json.Marshal(newest)
	return string(text)
}
