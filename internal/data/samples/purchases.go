package samples

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

// Purchases are the built-in purchases of a web shop (Chen, Sain and Guo 2012). Each customer has
// an item once, from the visit in which it was first bought.
type Purchases struct {
	Items     []string // what the items 1, 2, … are
	customers []customer
}

type customer struct {
	id     int32
	items  []int32 // the oldest first
	visits []int   // where each visit begins in items
}

// ReadPurchases returns the built-in purchases. Their file has a line for each customer: the id,
// and after each comma the items of a visit.
func ReadPurchases() (*Purchases, error) {
	names, err := unpackTable("purchases/items.txt.gz")
	if err != nil {
		return nil, err
	}
	lines, err := unpackTable("purchases/visits.txt.gz")
	if err != nil {
		return nil, err
	}
	p := &Purchases{Items: strings.Split(strings.TrimSpace(string(names)), "\n")}
	for line := range strings.Lines(string(lines)) {
		var numbers []int32
		var visits []int
		for part := range strings.SplitSeq(line, ",") {
			visits = append(visits, len(numbers)-1)
			for field := range strings.FieldsSeq(part) {
				n, err := strconv.ParseInt(field, 10, 32)
				if err != nil {
					return nil, fmt.Errorf("read purchases: %w", err)
				}
				numbers = append(numbers, int32(n))
			}
		}
		p.customers = append(p.customers, customer{numbers[0], numbers[1:], visits[1:]})
	}
	return p, nil
}

// NextItem tests with each customer's last item, and validates with the one before.
func (p *Purchases) NextItem() *datasets.Histories {
	h := &datasets.Histories{MaxItem: len(p.Items)}
	for _, c := range p.customers {
		addSplit(h, c, len(c.items)-2, len(c.items)-1)
	}
	return h
}

// NextVisit tests with the first item of each customer's last visit, and validates with that of the
// visit before. It leaves out customers with fewer than three visits.
func (p *Purchases) NextVisit() *datasets.Histories {
	h := &datasets.Histories{MaxItem: len(p.Items)}
	for _, c := range p.customers {
		if n := len(c.visits); n >= 3 {
			addSplit(h, c, c.visits[n-2], c.visits[n-1])
		}
	}
	return h
}

// addSplit adds a customer whose items before the validation item are for training.
func addSplit(h *datasets.Histories, c customer, validation, test int) {
	h.MaxUser, h.User = max(h.MaxUser, int(c.id)), append(h.User, c.id)
	h.Train = append(h.Train, slices.Clip(c.items[:validation]))
	h.Validation, h.Test = append(h.Validation, c.items[validation]), append(h.Test, c.items[test])
}

// Schema describes a purchase with a history of the given length.
func (p *Purchases) Schema(length int) *schemas.Schema {
	items := float64(len(p.Items))
	return &schemas.Schema{Name: "purchases", Unit: "purchase", Label: "item",
		Columns: []schemas.Column{
			{Name: "customer", Kind: schemas.ID, Min: 1, Max: schemas.MaxID, Owner: true,
				Required: true},
			{Name: "order", Kind: schemas.Time, Required: true},
			{Name: "item", Kind: schemas.ID, Min: 1, Max: items, Required: true},
			{Name: "history", Kind: schemas.Sequence, Max: items, Length: length, Of: "item",
				By: "customer"},
		}}
}

// Rows returns the purchases of every n-th customer as rows of Schema, and each row's customer.
func (p *Purchases) Rows(s *schemas.Schema, every int) (rows []schemas.Row, customers []int) {
	for some := range slices.Chunk(p.customers, every) {
		for order, item := range some[0].items {
			row := make(schemas.Row, s.Values())
			row[0], row[1], row[2] = float64(some[0].id), float64(order), float64(item)
			rows, customers = append(rows, row), append(customers, int(some[0].id))
		}
	}
	s.Gather(rows)
	return rows, customers
}

// WriteCSV writes some of Rows as a shop exports them, without histories.
func (p *Purchases) WriteCSV(w io.Writer, rows []schemas.Row) error {
	b := []byte("customer,order,item\n")
	for _, row := range rows {
		b = fmt.Appendf(b, "%.0f,%.0f,%.0f\n", row[0], row[1], row[2])
	}
	_, err := w.Write(b)
	return err
}
