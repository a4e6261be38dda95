package tryout

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
)

// purchaseLog holds the files of a schema with baskets. It has one record per basket, in an order
// that does not depend on the order of the rows. A record's `row` holds all rows of the basket, one
// after another and without their history column, which is most of a row.
type purchaseLog struct {
	schema                 *schemas.Schema
	baskets                []*record
	historyFrom, historyTo int // place of the history column in a full row
	width, customer        int // length of a shortened row, and the customer's offset in it
	immature               int // number of rows that the label delay leaves out
}

// readPurchases streams the files, and forms baskets as a basket.Log does: an order begins with its
// first row, and a customer's orders that begin at the same time are one basket.
func (c Config) readPurchases() (*purchaseLog, error) {
	history := schemas.PurchaseHistory(c.Schema)
	p := &purchaseLog{schema: c.Schema}
	p.historyFrom, p.historyTo = c.Schema.Place(history.Name)
	if p.customer, _ = c.Schema.Place(history.By); p.customer >= p.historyTo {
		p.customer -= p.historyTo - p.historyFrom
	}
	var orders []*record
	for _, file := range c.Files {
		some, err := p.readOrders(c, file)
		if err != nil {
			return nil, err
		}
		isImmature := schemas.Immature(c.Schema, some, func(o *record) float64 { return o.start })
		mature, immature := partitionRecords(some, isImmature)
		orders, p.immature = append(orders, mature...), p.immature+p.countRows(immature)
	}
	compare := func(a, b *record) int {
		return cmp.Or(cmp.Compare(a.nodeKey, b.nodeKey), cmp.Compare(p.customerOf(a), p.customerOf(b)),
			cmp.Compare(a.start, b.start))
	}
	slices.SortFunc(orders, compare)
	var last *record
	for _, o := range orders {
		if last != nil && compare(last, o) == 0 {
			last.row = append(last.row, o.row...)
		} else {
			last, p.baskets = o, append(p.baskets, o)
		}
	}
	return p, nil
}

// readOrders returns a record for each order of a file. If Config.NodesBy divides an order among
// nodes, each part has a record, and all have the same start.
func (p *purchaseLog) readOrders(c Config, file File) (orders []*record, err error) {
	nodeOf, err := c.nodesOf(file)
	if err != nil {
		return nil, err
	}
	type order struct{ customer, id, time float64 }
	parts, label := map[order][]*record{}, c.Schema.LabelPlace()
	when := columnOffset(c.Schema, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	group := columnOffset(c.Schema, func(c schemas.Column) bool { return c.Group })
	direction := schemas.NewRowDirection(c.Schema)
	err = c.readRows(file, func(line int, row schemas.Row) error {
		direction.AddRow(row)
		short := slices.Concat(row[:p.historyFrom], row[p.historyTo:])
		key := order{customer: short[p.customer], time: row[when]}
		if math.IsNaN(key.customer + key.time + row[label]) {
			return nil
		}
		if group >= 0 && !math.IsNaN(row[group]) {
			// Receipt numbers may be reused. The log joins the parts of an order that spans midnight.
			key.id, key.time = row[group], float64(schemas.StoredTime(row[when]).Unix()/(24*3600))
		}
		node, err := nodeOf(line)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(parts[key], func(r *record) bool { return r.nodeKey == node })
		if at < 0 {
			at, parts[key] = len(parts[key]), append(parts[key], &record{nodeKey: node, start: row[when]})
			orders = append(orders, parts[key][at])
		}
		same := parts[key]
		same[at].row, p.width = append(same[at].row, short...), len(short)
		for _, part := range same {
			part.start = min(same[0].start, row[when])
		}
		return nil
	})
	if direction.Backwards() {
		slices.Reverse(orders)
	}
	return orders, err
}

func (p *purchaseLog) customerOf(b *record) float64 { return b.row[p.customer] }

func (p *purchaseLog) countRows(baskets []*record) (rows int) {
	for _, b := range baskets {
		rows += len(b.row) / p.width
	}
	return rows
}

func (p *purchaseLog) cases() []*record    { return p.baskets }
func (p *purchaseLog) people() [][]*record { return groupBy(p.baskets, p.customerOf) }

func (p *purchaseLog) adder(l *basket.Log, rename renaming) func(*record, basket.Use) {
	row := make(schemas.Row, p.width+p.historyTo-p.historyFrom)
	at, _ := p.schema.Place(schemas.PurchaseHistory(p.schema).By)
	return func(b *record, use basket.Use) {
		customer := rename(p.customerOf(b))
		for short := range slices.Chunk(b.row, p.width) {
			copy(row, short[:p.historyFrom])
			copy(row[p.historyTo:], short[p.historyFrom:])
			row[at] = customer
			l.Add(p.schema, row, use)
		}
	}
}
