package replay

import (
	"encoding/json"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// question is a row that is asked. For a recommender it says what the customer had bought until
// then. That includes the period's earlier rows, as a till knows the basket before the node does.
type question struct {
	row
	buyer  *customer // nil unless the label is an item
	before int       // number of the buyer's purchases before this one
	stored int       // number of those that the node has
}

// customer has the purchases of one customer on one node.
type customer struct {
	items []string       // the oldest first
	first map[string]int // index of each item's first purchase
}

// customers has the customers of one node, by name.
type customers map[string]*customer

// historyOf returns the column that has the history of a recommender's label, or nil.
func historyOf(s *schemas.Schema) *schemas.Column {
	at := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Of == s.Label })
	if at < 0 {
		return nil
	}
	return &s.Columns[at]
}

// questions returns the questions of rows that a node gets next, and notes their purchases.
func (all customers) questions(t *table, rows []row) []question {
	questions, stored := make([]question, len(rows)), map[*customer]int{}
	for i, r := range rows {
		questions[i].row = r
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
		questions[i] = question{r, c, len(c.items), stored[c]}
		if _, known := c.first[item]; !known {
			c.first[item] = len(c.items)
		}
		c.items = append(c.items, item)
	}
	return questions
}

// had returns the earlier purchases, the oldest first.
func (q question) had() []string { return q.buyer.items[:q.before] }

// has reports whether the customer had bought an item before.
func (q question) has(item string) bool {
	at, bought := q.buyer.first[item]
	return bought && at < q.before
}

// hasUnstored reports whether the customer has an item, and the node has no row that says so.
func (q question) hasUnstored(item string) bool {
	return q.has(item) && q.buyer.first[item] >= q.stored
}

// history returns the newest purchases as the value of an input; nil if there are none.
func (q question) history(t *table) any {
	if q.before == 0 {
		return nil
	}
	newest := q.had()[max(q.before-t.history.Length, 0):]
	if len(t.schema.LabelColumn().Categories) == 0 {
		return strings.Join(newest, " ")
	}
	text, _ := json.Marshal(newest) // exact also for names with spaces; strings cannot fail
	return string(text)
}
