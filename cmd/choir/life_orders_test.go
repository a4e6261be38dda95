package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

const (
	ruleStored = "a table has the rows that it was given, with their splits and maturity"
	ruleGroups = "the split of a new row depends only on its group"
)

const lifeDay = 24 * 60 * 60

// orderLine holds the fields of a rawRow that only exports of orders have.
type orderLine struct {
	order int64

	till     int
	waits    bool         // true until the label has been reported after its delay
	features lifeFeatures // set by withHistory

	cancelled bool
	credit    bool // true for a returned unit
}

// hasOrders reports whether the kind's rows are the lines of orders.
func (k orderKind) hasOrders() bool { return k.delayed || k.baskets }

// drawOrders returns n lines from the last 60 days. Each customer has two orders of two lines.
func (l *life) drawOrders(n, growth, sign int) (rows []*rawRow) {
	values := len(l.values[growth])
	for len(rows) < n {
		l.customers++
		value := values + l.rng.IntN(values)
		for range 2 {
			order := l.newOrder(l.customers)
			for range 2 {
				value += sign
				rows = append(rows, l.lineOf(&order, value%values, sign))
			}
		}
	}
	return rows
}

// newOrder returns a row with the fields that the lines of an order share.
func (l *life) newOrder(customer int64) rawRow {
	l.ids++
	r := rawRow{customer: customer, at: time.Now().Unix() - 60 - l.rng.Int64N(60*lifeDay)}
	r.order = l.ids
	if l.kind.delayed {
		r.x, r.till = float64(l.rng.IntN(1024))/1024, l.rng.IntN(4) // exact in float32
	}
	return r
}

// lineOf returns a new line for the order of a row.
func (l *life) lineOf(o *rawRow, value, sign int) *rawRow {
	l.ids++
	r := &rawRow{id: l.ids, customer: o.customer, at: o.at, x: o.x,
		orderLine: orderLine{order: o.order, till: o.till, waits: l.kind.delayed}}
	l.setValue(r, fmt.Sprint("v", value))
	if l.kind.delayed { // the till matters, and only its history shows it to a model
		r.z = l.rng.Float64()
		r.label = l.kind.label(r, float64(sign)*(r.x-r.z+float64(r.till%2)-1+l.rng.Float64()))
	}
	return r
}

// exportOrders returns the text of a file. Only an order's first line has the inherited cells.
func (l *life) exportOrders(rows []*rawRow) string {
	var b strings.Builder
	begun := map[int64]bool{}
	for _, r := range rows {
		fmt.Fprintf(&b, "%d,o%d,", r.id, r.order)
		switch {
		case l.kind.baskets:
			fmt.Fprintf(&b, "%d,%d,%d,%v,", r.customer, r.at,
				map[bool]int{false: 1, true: -1}[r.credit], r.cancelled)
		case begun[r.order]:
			fmt.Fprintf(&b, ",,,t%d,%v,%s,", r.till, r.z, r.way)
		default:
			fmt.Fprintf(&b, "%d,%d,%v,t%d,%v,%s,", r.customer, r.at, r.x, r.till, r.z, r.way)
		}
		fmt.Fprintln(&b, r.label)
		begun[r.order] = true
	}
	if l.kind.baskets {
		return "id,order,customer,at,units,void,item\n" + b.String()
	}
	return "id,order,customer,at,x,till,z,way,y\n" + b.String()
}

// importOrPost gives a shop training rows, in a file or over HTTP.
func (l *life) importOrPost(s *lifeShop, rows []*rawRow) {
	if l.rng.IntN(2) == 0 || s.node == nil {
		l.importExport(s, store.Train, rows)
		return
	}
	l.tell("   over HTTP")
	reportLabels(rows, time.Now().Unix())
	route := "tables/" + l.table() + "/rows?part=train"
	if refusal := l.send(s, route, []byte(l.export(rows)), new(any)); refusal != "" {
		l.failf(ruleWorks, "%s refuses %s", s.name, refusal)
	}
}

// correctLines sends stored lines again with another value and till.
func (l *life) correctLines() bool {
	s := pick(l, l.shops...)
	if !l.keyed() {
		return false
	}
	l.tell("   at %s", s.name)
	var file []*rawRow
	for i, r := range slices.Concat(s.train[:12], s.train[len(s.train)-12:]) {
		if r.id != 0 && i%3 == 2 {
			s.replaced = append(s.replaced, l.valueOf(r))
			l.setValue(r, pick(l, "v0", l.newValue("r")))
			r.till, file = l.rng.IntN(4), append(file, r)
		}
	}
	l.importOrPost(s, file)
	return true
}

// addLines imports further lines of stored orders, twice, and lets the node choose their split.
// An order that was imported as training rows may then straddle the splits.
func (l *life) addLines() bool {
	s := pick(l, l.running()...)
	if s == nil {
		return false
	}
	l.tell("   at %s", s.name)
	orders, _ := l.drawRows(24, s.growth, false)
	orders = slices.Concat(orders, s.train[:100])
	orders = slices.CompactFunc(orders, func(a, b *rawRow) bool { return a.order == b.order })
	for range 2 {
		var rows []*rawRow
		for _, o := range orders {
			line := l.lineOf(o, l.rng.IntN(len(l.values[s.growth])), 1)
			// Without a key, an item that the order already has would update that line.
			sameItem := func(r *rawRow) bool {
				return r.order == line.order && l.valueOf(r) == l.valueOf(line)
			}
			if l.keyed() || !l.kind.baskets || !slices.ContainsFunc(s.rows(), sameItem) {
				rows = append(rows, line)
			}
		}
		l.importExport(s, "", rows)
		l.keepWithSplits(s, rows...)
	}
	return true
}

// keepWithSplits records rows whose splits a shop has just chosen.
func (l *life) keepWithSplits(s *lifeShop, rows ...*rawRow) {
	added := l.surplusLines(s)
	for _, r := range rows {
		r.validates = added[l.asStored(r, store.Validation)] > 0
		if earlier, ok := l.splits[r.order]; ok {
			l.counts["splits compared"]++
			if earlier != r.validates {
				l.failf(ruleGroups, "%s has split order %d", s.name, r.order)
			}
		}
		l.splits[r.order] = r.validates
	}
	s.train = append(s.train, rows...)
}

// evaluated returns the validation rows whose order has no training rows, as a model sees them.
func (l *life) evaluated(s *lifeShop) []*rawRow {
	if !l.kind.delayed {
		return s.judged()
	}
	trained := map[int64]bool{}
	for _, r := range s.train {
		trained[r.order] = trained[r.order] || !r.validates
	}
	rows := slices.DeleteFunc(s.judged(), func(r *rawRow) bool { return trained[r.order] })
	return l.withHistory(rows, s.rows())
}

// storedLine is what a table stores of a row, apart from hashes.
type storedLine struct {
	at                          int64
	x, z                        float32
	value                       string
	y, cancelled, credit, waits bool
	part                        store.Part
}

func (l *life) asStored(r *rawRow, part store.Part) storedLine {
	return storedLine{r.at, float32(r.x), float32(r.z), l.valueOf(r), r.label == true, r.cancelled,
		r.credit, r.waits, part}
}

// surplusLines returns how many more copies of each line a shop stores than it should.
func (l *life) surplusLines(s *lifeShop) map[storedLine]int {
	snapshot := l.storeOf(s).Snapshot()
	defer snapshot.Close()
	schema, surplus := snapshot.Schema(), map[storedLine]int{}
	values := l.listedIn(schema)
	if l.kind.baskets {
		values = append([]string{""}, values...) // ids count from 1
	}
	cell := func(row schemas.Row, column string) float64 {
		if from, to := schema.Place(column); from < to && !math.IsNaN(row[from]) {
			return row[from]
		}
		return 0
	}
	var batch store.Batch
	for block := range snapshot.Blocks() {
		l.must(snapshot.ReadWithWaiting(block, &batch))
		for i := range batch.Len() {
			r, meta := batch.Row(i), batch.Meta[i]
			surplus[storedLine{int64(cell(r, "at")), float32(cell(r, "x")), float32(cell(r, "z")),
				values[int(cell(r, l.valueColumn()))], cell(r, "y") == 1, cell(r, "void") == 1,
				cell(r, "units") < 0, meta.Waiting, meta.Part}]++
		}
	}
	for i, r := range s.rows() {
		part := store.Train
		if r.validates || i >= len(s.train) {
			part = store.Validation
		}
		surplus[l.asStored(r, part)]--
	}
	return surplus
}

// checkOrders compares a shop's table, and what the shop derives from it, with the reference model.
func (l *life) checkOrders(s *lifeShop) {
	var wrong []string
	for line, n := range l.surplusLines(s) {
		if n != 0 {
			wrong = append(wrong, fmt.Sprintf("%+d of %+v", n, line))
		}
	}
	if wrong != nil {
		slices.Sort(wrong)
		l.failf(ruleStored, "%s has %.2000s", s.name, strings.Join(wrong, "\n"))
	}
	l.checkValues(s)
	switch {
	case l.serving(s).Version == 0:
	case l.kind.baskets:
		l.checkPurchases(s)
	default:
		l.checkHistory(s)
	}
}

// probes returns rows of the customers whom steps change most: the first, the last and the erased.
func (s *lifeShop) probes() []*rawRow {
	rows := slices.Concat(s.train[:12], s.train[len(s.train)-12:])
	if s.erased != nil {
		rows = append(rows, s.erased)
	}
	return rows
}
