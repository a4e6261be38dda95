package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// The model knows what a table cannot: which line is which. Each line has a serial number, which
// the table sees only as one of its inputs.

// saleLine is one version of a line.
type saleLine struct {
	serial, till, order int
	at                  time.Time
	customer            string // empty for a guest
	item, quantity      int
	returned            bool
}

// modelRow is a line that the table must have.
type modelRow struct {
	saleLine
	imports []string // the ids of the imports that contained it
	posted  bool
}

// tableKinds holds the columns that set each kind of table apart.
var tableKinds = map[string]string{
	"keys":   `"label":"returned","columns":[{"name":"order","kind":"key","key":true},` + returnsColumns,
	"orders": `"label":"item","columns":[{"name":"order","kind":"key","group":true},` + itemColumn,
	"days":   `"label":"returned","ignore":["order"],"columns":[` + returnsColumns,
	"events": `"label":"item","baskets":true,"columns":[{"name":"order","kind":"key","session":true},
		{"name":"past","kind":"sequence","length":2,"max":99,"of":"item","by":"order"},` + itemColumn,
}

const (
	itemColumn     = `{"name":"item","kind":"id","min":1,"max":99},`
	returnsColumns = `{"name":"item","kind":"numeric","max":99},{"name":"returned","kind":"boolean"},`
	commonColumns  = `{"name":"at","kind":"time"},{"name":"customer","kind":"id",` + hashedOwner + `},
		{"name":"quantity","kind":"numeric","max":99},{"name":"serial","kind":"numeric","max":1e6}]}`
)

// shopModel runs a shop with two tills, and keeps the rows that its table must have.
type shopModel struct {
	*forgetful
	kind   string
	chance *rand.Rand
	day    int
	serial int
	sales  []saleLine // the truth, including the orders of erased customers
	// numbers holds the last order number of each till. Both count from 1.
	numbers [2]int
	rows    map[int]*modelRow // by serial
	erased  map[string]bool   // customers
	blocked map[int]bool      // the lines that must not return without their customer
	files   [2][]string       // each till's exports that no deletion has affected
	log     []string
}

func TestImportsAgreeWithAModel(t *testing.T) {
	tier.Long.Require(t)
	for kind, columns := range tableKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			for seed := range tier.Soak.Size(4, 60) {
				m := &shopModel{forgetful: newForgetful(t), kind: kind, rows: map[int]*modelRow{},
					chance: rand.New(rand.NewPCG(uint64(seed), 126)), erased: map[string]bool{},
					blocked: map[int]bool{}, log: []string{fmt.Sprint("seed ", seed)}}
				_, err := m.SetSchema("t", nodetest.ParseSchema(t,
					`{"name":"t","unit":"row","grow":true,`+columns+commonColumns))
				m.ok(err)
				for range 80 {
					m.step()
					m.compare()
				}
			}
		})
	}
}

func (m *shopModel) step() {
	till := m.chance.IntN(2)
	switch draw := m.chance.IntN(20); {
	case draw < 4 || m.day == 0:
		m.trade()
	case draw < 7:
		m.change()
	case draw < 13:
		m.export(till)
	case draw < 14:
		m.repeatFile(till)
	case draw < 15:
		m.forgetSource()
	case draw < 17:
		m.eraseCustomer()
	case draw < 18:
		m.deleteImport()
	case draw < 19:
		m.restart()
	default:
		m.move()
	}
}

func (m *shopModel) note(text string, args ...any) {
	m.log = append(m.log, fmt.Sprintf(text, args...))
}

func (m *shopModel) hasOutcomes() bool { return m.kind == "keys" || m.kind == "days" }

// trade adds a day of sales, and posts some as they happen. The first and last sale of each day are
// guests' and never change, so no export is cut inside an order that does.
func (m *shopModel) trade() {
	m.day++
	m.note("trade on day %d", m.day)
	m.now = m.start.AddDate(0, 0, m.day).Add(10 * time.Hour)
	for till := range m.numbers {
		for hour := range 9 {
			m.numbers[till]++
			order := saleLine{till: till, order: m.numbers[till],
				at: m.start.AddDate(0, 0, m.day).Add(time.Duration(60*hour+20*till) * time.Minute)}
			if name := fmt.Sprint("c", m.chance.IntN(25)); hour%8 != 0 && m.chance.IntN(4) > 0 &&
				!m.erased[name] {
				order.customer = name
			}
			lines := 1
			if !m.hasOutcomes() {
				lines += m.chance.IntN(3)
			}
			posts := m.chance.IntN(5) == 0
			for _, item := range m.chance.Perm(6)[:lines] {
				line := m.newLine(order, item+1)
				m.sales = append(m.sales, line)
				if posts {
					m.post(line)
				}
			}
		}
	}
}

func (m *shopModel) newLine(order saleLine, item int) saleLine {
	m.serial++
	order.serial = m.serial
	order.item = item
	order.quantity = 1 + m.chance.IntN(3)
	return order
}

// post sends a line with a time that is a little off.
func (m *shopModel) post(line saleLine) {
	line.at = line.at.Add(time.Duration(m.chance.IntN(5)) * time.Minute)
	src := Source{Name: "http", System: fmt.Sprint("till ", line.till)}
	_, err := m.named("t").Append(m.t.Context(), strings.NewReader(m.text([]saleLine{line})), src,
		"")
	m.ok(err)
	list := m.named("t").List()
	id := list[slices.IndexFunc(list,
		func(i Import) bool { return i.File == "http from "+src.System })].ID
	m.rows[line.serial] = &modelRow{line, []string{id}, true}
}

// change cancels an order, or edits a line. Only a file can say that, so posted lines stay as they
// are.
func (m *shopModel) change() {
	i := m.chance.IntN(len(m.sales))
	line := m.sales[i]
	inOrder := func(l saleLine) bool { return l.till == line.till && l.order == line.order }
	isPosted := func(l saleLine) bool {
		return inOrder(l) && m.rows[l.serial] != nil && m.rows[l.serial].posted
	}
	if m.kind == "events" || line.order%9 <= 1 || m.erased[line.customer] ||
		slices.ContainsFunc(m.sales, isPosted) {
		return
	}
	draw := m.chance.IntN(3)
	m.note("change %d of %+v", draw, line)
	switch {
	case draw == 0:
		m.sales = slices.DeleteFunc(m.sales, inOrder)
	case m.hasOutcomes():
		m.sales[i].returned = !line.returned
	case draw == 1:
		m.sales[i].quantity++
	default:
		m.sales[i] = m.newLine(line, 7+m.serial%90)
	}
}

func (m *shopModel) text(lines []saleLine) string {
	text := "order,at,customer,item,quantity,serial,returned\n"
	for _, l := range lines {
		number := l.order
		if m.kind == "events" { // a session is one visit, whichever system saw it
			number = 2*l.order + l.till
		}
		text += fmt.Sprintf("A%d,%s,%s,%d,%d,%d,%v\n", number, l.at.Format(time.RFC3339),
			l.customer,
			l.item, l.quantity, l.serial, l.returned)
	}
	return text
}

// window returns a till's lines of the last days, in any order.
func (m *shopModel) window(till int) (lines []saleLine, from time.Time) {
	from = m.start.AddDate(0, 0, m.day-m.chance.IntN(m.day))
	for _, line := range m.sales {
		if line.till == till && !line.at.Before(from) {
			lines = append(lines, line)
		}
	}
	m.chance.Shuffle(len(lines), func(i, k int) { lines[i], lines[k] = lines[k], lines[i] })
	return lines, from
}

// export imports a complete export of a till's last days. It may lack all customers.
func (m *shopModel) export(till int) {
	lines, from := m.window(till)
	anonymous := m.chance.IntN(4) == 0
	for i := 0; anonymous && i < len(lines); i++ {
		lines[i].customer = ""
	}
	file := m.text(lines)
	m.note("export of till %d from %v, anonymous: %v", till, from, anonymous)
	done, err := m.named("t").Import(m.t.Context(), strings.NewReader(file),
		Source{Name: "f.csv", System: fmt.Sprint("till ", till), Exports: ExportsComplete,
			CSV: readers.CSV{AsIs: true}}) // serial numbers have no usual size
	if err != nil {
		m.t.Fatalf("%s\n%v", strings.Join(m.log, "\n"), err)
	}
	m.files[till] = append(m.files[till], file)
	exported := map[int]bool{}
	for _, line := range lines {
		exported[line.serial] = true
		m.take(line, done.Import.ID)
	}
	maps.DeleteFunc(m.rows, func(serial int, row *modelRow) bool {
		inOrder := func(l saleLine) bool { return l.order == row.order }
		if row.posted && !slices.ContainsFunc(lines, inOrder) {
			return false // a file removes no posted record
		}
		return row.till == till && !row.at.Before(from) && !exported[serial]
	})
}

// take applies one exported line to the model.
func (m *shopModel) take(line saleLine, id string) {
	if m.erased[line.customer] {
		m.block(line)
		return
	}
	if m.blocked[line.serial] {
		return
	}
	row := m.rows[line.serial]
	if row == nil {
		row = &modelRow{}
		m.rows[line.serial] = row
	}
	if line.customer == "" && m.kind == "orders" {
		line.customer = m.customerOf(line)
	} else if line.customer == "" {
		line.customer = row.customer
	}
	*row = modelRow{saleLine: line, imports: append(row.imports, id)}
}

// customerOf returns the customer that the table knows for a line's order.
func (m *shopModel) customerOf(line saleLine) string {
	for _, row := range m.rows {
		if row.till == line.till && row.order == line.order && row.customer != "" {
			return row.customer
		}
	}
	return ""
}

// block removes a line of an erased customer for good, and with it the other lines of its order.
func (m *shopModel) block(line saleLine) {
	wholeOrder := !m.hasOutcomes()
	inRecord := func(l saleLine) bool {
		return l.serial == line.serial || wholeOrder && l.till == line.till && l.order == line.order
	}
	maps.DeleteFunc(m.rows, func(_ int, row *modelRow) bool { return inRecord(row.saleLine) })
	for _, l := range m.sales {
		m.blocked[l.serial] = m.blocked[l.serial] || inRecord(l)
	}
}

// repeatFile imports an earlier export again, which must change nothing.
func (m *shopModel) repeatFile(till int) {
	if len(m.files[till]) == 0 {
		return
	}
	k := m.chance.IntN(len(m.files[till]))
	m.note("export %d of till %d again", k, till)
	_, err := m.named("t").Import(m.t.Context(), strings.NewReader(m.files[till][k]),
		Source{Name: "f.csv", System: fmt.Sprint("till ", till)})
	if !errors.Is(err, ErrOlderFile) {
		m.ok(err)
	}
}

// forgetSource imports the second till's export as the first till's, which must be refused if it
// meets stored rows.
func (m *shopModel) forgetSource() {
	lines, from := m.window(1)
	met := 0
	for _, row := range m.rows {
		if row.till == 0 && !row.posted && row.at.After(from.Add(time.Hour)) {
			met++
		}
	}
	if m.kind == "events" || met == 0 {
		return
	}
	m.note("export of till 1 from %v as till 0", from)
	_, err := m.named("t").Import(m.t.Context(), strings.NewReader(m.text(lines)+"\n"),
		Source{Name: "f.csv", System: "till 0"})
	if !errors.Is(err, ErrOtherSource) {
		m.t.Fatalf("%s\n%v", strings.Join(m.log, "\n"), err)
	}
}

func (m *shopModel) eraseCustomer() {
	name := fmt.Sprint("c", m.chance.IntN(25))
	m.note("erase %s", name)
	m.erase(name)
	m.erased[name] = true
	m.files = [2][]string{} // they could name the customer of a row that is stored without one
	for _, row := range maps.Clone(m.rows) {
		if row.customer == name {
			m.block(row.saleLine)
		}
	}
}

func (m *shopModel) deleteImport() {
	list := m.named("t").List()
	if len(list) == 0 {
		return
	}
	k := m.chance.IntN(len(list))
	m.note("delete import %d", k)
	_, err := m.named("t").Delete(list[k].ID)
	m.ok(err)
	m.files = [2][]string{}
	maps.DeleteFunc(m.rows, func(_ int, row *modelRow) bool {
		row.imports = slices.DeleteFunc(row.imports, func(id string) bool {
			return id == list[k].ID
		})
		return len(row.imports) == 0
	})
	// A posted line is loose again once no file has it.
	for _, row := range m.rows {
		row.posted = !slices.ContainsFunc(list, func(i Import) bool {
			return !strings.HasPrefix(i.File, "http") && slices.Contains(row.imports, i.ID)
		})
	}
}

// move restores a backup of the table on another node.
func (m *shopModel) move() {
	m.note("move")
	lock, unlock := nodetest.LockPair(m.t.(*testing.T))
	var backup bytes.Buffer
	m.ok(m.Backup(m.t.Context(), "t", &backup, lock))
	before := m.named("t").List()
	now := m.now
	m.forgetful = newForgetful(m.t)
	m.now = now
	_, err := m.Restore(m.t.Context(), "t", &backup, unlock)
	m.ok(err)
	after := m.named("t").List()
	for _, row := range m.rows {
		for k, id := range row.imports {
			row.imports[k] = after[slices.IndexFunc(before,
				func(i Import) bool { return i.ID == id })].ID
		}
	}
}

// compare checks every value of the table against the model.
func (m *shopModel) compare() {
	var got, want []string
	format := func(serial, at, customer, item, quantity float64, returned bool) string {
		return fmt.Sprintf("line %v: time %.0f, customer %.0f, item %v, quantity %v, returned %v",
			serial, at, customer, item, quantity, returned)
	}
	for _, row := range m.rows {
		customer := math.NaN()
		if row.customer != "" {
			customer = schemas.HashOwner(row.customer)
		}
		want = append(want, format(float64(row.serial), float64(row.at.Unix()), customer,
			float64(row.item), float64(row.quantity), row.returned))
	}
	sn := m.named("t").Snapshot()
	defer sn.Close()
	m.ok(sn.Scan(func(row schemas.Row, _ *Meta) error {
		value := func(name string) float64 {
			at, _ := sn.Schema().Place(name)
			return row[at]
		}
		got = append(got, format(value("serial"), value("at"), value("customer"), value("item"),
			value("quantity"), m.hasOutcomes() && value("returned") == 1))
		return nil
	}))
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		only := func(a, b []string) []string {
			return slices.DeleteFunc(slices.Clone(a), func(s string) bool {
				return slices.Contains(b, s)
			})
		}
		m.t.Fatalf("%s\n%d rows, want %d\nonly in the table: %q\nonly in the model: %q",
			strings.Join(m.log, "\n"), len(got), len(want), only(got, want), only(want, got))
	}
}
