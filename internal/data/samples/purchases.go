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

// Purchases is the built-in data set of purchases from a web shop (Chen, Sain and Guo 2012). Each
// item appears once per customer, in the visit in which the customer first bought it.
type Purchases struct {
	Items     []string // item descriptions; Items[0] describes item 1
	customers []customer
}

type customer struct {
	id     int32
	items  []int32 // oldest first
	visits []int   // index in items at which each visit starts
}

// ReadPurchases returns the built-in purchases. The embedded file has one line per customer, with
// comma-separated fields: the customer's id, and then the items of each visit.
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

// NextItem returns histories in which each customer's last item is the test item and the one before
// it is the validation item.
func (p *Purchases) NextItem() *datasets.Histories {
	h := &datasets.Histories{MaxItem: len(p.Items)}
	for _, c := range p.customers {
		addSplit(h, c, len(c.items)-2, len(c.items)-1)
	}
	return h
}

// NextVisit returns histories in which the test item is the first item of a customer's last visit,
// and the validation item is the first item of the visit before. Customers with fewer than three
// visits are omitted.
func (p *Purchases) NextVisit() *datasets.Histories {
	h := &datasets.Histories{MaxItem: len(p.Items)}
	for _, c := range p.customers {
		if n := len(c.visits); n >= 3 {
			addSplit(h, c, c.visits[n-2], c.visits[n-1])
		}
	}
	return h
}

// addSplit adds a customer to h. The last two arguments are the indexes of the validation item and
// the test item in c.items. The items before the validation item are used for training.
func addSplit(h *datasets.Histories, c customer, validation, test int) {
	h.MaxUser, h.User = max(h.MaxUser, int(c.id)), append(h.User, c.id)
	h.Train = append(h.Train, slices.Clip(c.items[:validation]))
	h.Validation, h.Test = append(h.Validation, c.items[validation]), append(h.Test, c.items[test])
}

// Schema returns the schema of a purchase row with a history of the given length.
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

// Rows returns the purchases as rows, and the customer id of each row. s must be a result of
// [Purchases.Schema]. The last argument subsamples the customers: 1 uses all of them, 2 uses every
// second customer, and so on.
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

// WriteCSV writes the result of [Purchases.Rows] as a shop would export it, without the history
// column.
func (p *Purchases) WriteCSV(w io.Writer, rows []schemas.Row) error {
	b := []byte("customer,order,item\n")
	for _, row := range rows {
		b = fmt.Appendf(b, "%.0f,%.0f,%.0f\n", row[0], row[1], row[2])
	}
	_, err := w.Write(b)
	return err
}
