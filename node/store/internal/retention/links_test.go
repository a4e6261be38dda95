package retention

import (
	"crypto/rand"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// The settings of a shop's column "number".
const (
	asKey   = `"kind":"key","key":true`
	asOrder = `"kind":"key","group":true`
	asInput = `"kind":"numeric","max":99` // the table has no ids
)

const who = `{"name":"who","kind":"id","hashed":true,"owner":true,"min":1,"max":1e15}`

var north, south = records.SourceOf("north"), records.SourceOf("south")

// shop is a node whose tables have the columns who, number, at, n and y.
type shop struct {
	Node
	t   *testing.T
	key *seal.Box
}

func newShop(t *testing.T) *shop {
	dir := t.TempDir()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	return &shop{Node{Policy: table.NewPolicy(dir, key)}, t, key}
}

func (s *shop) table(name, number string) *table.Table {
	return s.tableOf(name, `{"name":"number",`+number+`},{"name":"at","kind":"time"},
		{"name":"n","kind":"numeric","max":99},{"name":"y","kind":"boolean"},`+who)
}

func (s *shop) schema(name, columns string) *schemas.Schema {
	return nodetest.ParseSchema(s.t,
		`{"name":"`+name+`","unit":"row","label":"y","columns":[`+columns+`]}`)
}

func (s *shop) tableOf(name, columns string) *table.Table {
	db, err := engine.Open(s.t.TempDir(), engine.Config{Key: s.key})
	must(s.t, err)
	s.t.Cleanup(func() { _ = db.Close() })
	tx := db.Begin()
	tx.SetSchema(s.schema(name, columns))
	must(s.t, tx.Commit())
	t := table.New(db, s.Policy)
	s.Tables = append(s.Tables, NamedTable{Name: name, Table: t})
	return t
}

// line parses "who/number/hours/n", where the hours count from today's noon. Parts may be empty.
func (s *shop) line(schema *schemas.Schema, text string) records.Line {
	parts := strings.Split(text, "/")
	if hours, err := time.ParseDuration(parts[2] + "h"); err == nil {
		parts[2] = today.Add(hours).Format(time.RFC3339)
	}
	cells := map[string]string{"who": parts[0], "number": parts[1], "at": parts[2], "n": parts[3],
		"y": "true"}
	line := records.Line{Row: make(schemas.Row, schema.Values())}
	for i, c := range schema.Columns {
		from, to := schema.Place(c.Name)
		must(s.t, schemas.FromText(&schema.Columns[i], cells[c.Name], line.Row[from:to]))
	}
	if alias, ok := records.EmailAlias(parts[0]); ok {
		line.Aliases = line.Aliases.With(alias)
	}
	return line
}

func (s *shop) lines(t *table.Table, texts string) (all []records.Line) {
	for _, text := range strings.Fields(texts) {
		all = append(all, s.line(t.Schema(), text))
	}
	return all
}

// store adds an import, without a gate.
func (s *shop) store(t *table.Table, source records.Source, lines []records.Line) {
	tx := t.Begin()
	to := tx.NewImport("a.csv", engine.DefaultShares())
	for _, line := range lines {
		m := engine.Meta{Part: engine.Train, Aliases: line.Aliases}
		engine.SetOrigin(&m, engine.NewOrigin(source))
		_, err := to.Add(line.Row, m)
		must(s.t, err)
	}
	must(s.t, tx.Commit())
}

func (s *shop) add(t *table.Table, source records.Source, texts string) {
	s.store(t, source, s.lines(t, texts))
}

func (s *shop) find(id string) *Owned {
	o, err := s.FindOwner(s.t.Context(), id, false)
	must(s.t, err)
	return o
}

func (s *shop) finish(o *Owned) {
	must(s.t, s.OrderErasure(o))
	must(s.t, s.FinishErasures(s.t.Context(), s.Policy.Tombstones().Orders()))
}

func (s *shop) erase(id string) { s.finish(s.find(id)) }

// want checks the values of n in the visible rows.
func (s *shop) want(t *table.Table, numbers string) {
	s.t.Helper()
	rows, err := t.Rows(engine.Train)
	must(s.t, err)
	more, err := t.Rows(engine.Validation)
	must(s.t, err)
	held, err := t.Rows(engine.Held)
	must(s.t, err)
	at, _ := t.Schema().Place("n")
	var got []float64
	for _, row := range slices.Concat(rows, more, held) {
		got = append(got, row[at])
	}
	slices.Sort(got)
	if fmt.Sprint(got) != "["+numbers+"]" {
		s.t.Errorf("table %s has the rows %v, want %s", t.Schema().Name, got, numbers)
	}
}

// admitted returns the lines that one import would store, if they are all new.
func (s *shop) admitted(t *table.Table, source records.Source, texts string) string {
	tx := t.Begin()
	defer tx.Abort()
	gate := tx.NewGate(source)
	layout := records.NewLayout(t.Schema())
	var kept []string
	for _, text := range strings.Fields(texts) {
		line := s.line(t.Schema(), text)
		admit := gate.Admit(line.Row, line.Aliases, forget.Exact)
		if !admit {
			gate.UseSale(line.Row, t.Schema())
		} else if !layout.Of(line.Row).Kind.HasID() && !layout.HasCustomer(line.Row) {
			admit = !gate.BlocksSale(line.Row, t.Schema())
		}
		if admit {
			kept = append(kept, text)
		}
	}
	if gate.Blocked+len(kept) != len(strings.Fields(texts)) {
		s.t.Errorf("%s: the gate counts %d blocked rows, and admits %v", texts, gate.Blocked, kept)
	}
	return strings.Join(kept, " ")
}

func (s *shop) wantAdmitted(t *table.Table, source records.Source, texts, want string) {
	s.t.Helper()
	if got := s.admitted(t, source, texts); got != want {
		s.t.Errorf("source %d: of %q, the gate admits %q, want %q", source, texts, got, want)
	}
}

func TestErasureCoversTheLinesOfAnOrderThatLackTheName(t *testing.T) {
	s := newShop(t)
	orders := s.table("orders", asOrder)
	s.add(orders, north, "ann/7/0/1 /7/0/2 bob/7/0/3 /7/24/4 /8/0/5")
	s.add(orders, south, "/7/0/6")
	if o := s.find("ann"); o.Count() != 2 || len(o.Gaps()) > 0 {
		t.Errorf("%d rows, and the gaps %v", o.Count(), o.Gaps())
	}
	must(t, s.Suspend(t.Context(), []string{"ann"}, false))
	s.want(orders, "3 4 5 6")
	must(t, s.Suspend(t.Context(), nil, false))
	s.want(orders, "1 2 3 4 5 6")
	s.erase("ann")
	s.want(orders, "3 4 5 6")

	const rows = "/7/1/1 bob/7/0/1 /7/24/1 /8/0/1 /7//1"
	s.wantAdmitted(orders, north, rows, "bob/7/0/1 /7/24/1 /8/0/1 /7//1")
	s.wantAdmitted(orders, south, rows, rows)
	s.wantAdmitted(orders, records.Loose, rows, "bob/7/0/1 /7/24/1 /8/0/1")
	// Five minutes after midnight, a post may still mean the order of the day before.
	s.wantAdmitted(orders, records.Loose, "/7/12.08/1 /7/12.5/1", "/7/12.5/1")
}

func TestALooseRowIsErasedInEverySource(t *testing.T) {
	for _, number := range []string{asKey, asOrder} {
		s := newShop(t)
		orders := s.table("orders", number)
		s.add(orders, records.Loose, "ann/7/0/1")
		s.erase("ann")
		for _, source := range []records.Source{north, records.DefaultSource, records.Loose} {
			s.wantAdmitted(orders, source, "/7/0/1 /8/0/1", "/8/0/1")
		}
	}
}

func TestAKeyStaysErasedAtAnyTimeButOnlyInItsOwnTable(t *testing.T) {
	s := newShop(t)
	orders := s.table("orders", asKey)
	copies := s.table("copies", asKey)
	tickets := s.table("tickets", asKey)
	s.add(orders, north, "ann/7/0/1")
	s.add(copies, north, "/7/0/1")
	s.add(tickets, north, "/7/-48/1")
	s.erase("ann")
	s.want(copies, "")
	s.want(tickets, "1")
	s.wantAdmitted(orders, north, "/7/9000/1 /7//1 bob/7/0/1", "bob/7/0/1")
}

func TestOrdersThatArriveAfterTheSearchAreErasedToo(t *testing.T) {
	s := newShop(t)
	orders := s.table("orders", asOrder)
	o := s.find("ann")
	s.add(orders, north, "ann/7/0/1 /7/0/2 /8/0/3")
	s.finish(o)
	s.want(orders, "3")
	s.wantAdmitted(orders, north, "/7/0/1", "")
}

func TestEachErasedSaleBlocksOneEqualRow(t *testing.T) {
	s := newShop(t)
	sales := s.table("sales", asInput)
	copies := s.table("copies", asInput)
	for _, one := range []*table.Table{sales, copies} {
		s.add(one, north, "ann/1/0/1 ann/1/0/1 bob/1/0/1 /1/0/1 /1/1/2")
	}
	// The first attempt stays unfinished, and must not count the rows twice.
	must(t, s.OrderErasure(s.find("ann")))
	_, err := s.orderLinks(t.Context(), s.Policy.Tombstones().Orders())
	must(t, err)
	s.erase("ann")
	s.want(sales, "1 1 2")
	const four = "/1/0/1 /1/0/1 /1/0/1 /1/0/1"
	s.wantAdmitted(sales, north, four+" /1/1/1 /1/0/2", "/1/0/1 /1/0/1 /1/1/1 /1/0/2")
	s.wantAdmitted(sales, north, "ann/1/0/1 /1/0/1 /1/0/1", "/1/0/1")
	s.erase("bob")
	s.wantAdmitted(sales, north, four, "/1/0/1")
}

func TestAnErasedSaleWithoutATimeBlocksNoRequest(t *testing.T) {
	s := newShop(t)
	sales := s.table("sales", asInput)
	s.add(sales, north, "ann/1//1 ann/1/0/1")
	s.erase("ann")
	s.wantAdmitted(sales, north, "/1//1 /1/0/1", "")
	s.wantAdmitted(sales, records.Loose, "/1//1 /1/0/1", "/1//1")
}

func TestAnImportBlocksTheFurtherRecordsOfAnErasedCustomer(t *testing.T) {
	s := newShop(t)
	orders := s.table("orders", asOrder)
	s.erase("ann")
	block := func(dryRun bool) {
		tx := orders.Begin()
		if dryRun {
			must(t, tx.DryRun(nil, nil))
		}
		lines := s.lines(orders, "ann/7/0/1 /8/0/1")
		must(t, tx.BlockRecords(north, []schemas.Row{lines[0].Row, lines[1].Row}))
		must(t, tx.Commit())
	}
	block(true)
	s.wantAdmitted(orders, north, "/7/0/1", "/7/0/1")
	block(false)
	must(t, s.Policy.Load())
	s.wantAdmitted(orders, north, "/7/0/1 /8/0/1", "/8/0/1")
	if len(s.Policy.Tombstones().Orders()) > 0 {
		t.Error("an erasure is unfinished")
	}
}

func TestAnAddressMatchesInAnyCase(t *testing.T) {
	s := newShop(t)
	orders := s.table("orders", asKey)
	s.add(orders, north, "ann@x.org/1/0/1 aNn@x.org/2/0/2 Bob@x.org/3/0/3 Ann/4/0/4")
	old := s.lines(orders, "Ann@x.org/5/0/5 ANN@X.ORG/6/0/6 aNn@x.org/7/0/7")
	for i := range old {
		old[i].Aliases = ""
	}
	s.store(orders, records.Loose, old)
	s.erase("anN@X.org")
	s.erase("ann")
	s.want(orders, "3 4")
	s.wantAdmitted(orders, north, "AnN@x.ORG/8/0/1 Bob@x.org/9/0/1", "Bob@x.org/9/0/1")
}

func TestAReplacedCustomerIsErasedWithoutTheNewOne(t *testing.T) {
	s := newShop(t)
	orders := s.table("orders", asKey)
	lines := s.lines(orders, "Ann@x.org/1/0/1 bob@x.org/1/0/1 bob@x.org/2/0/2")
	records.NewLayout(orders.Schema()).Update(&lines[1], lines[0])
	s.store(orders, north, lines[1:])
	s.erase("ann@x.org")
	s.want(orders, "2")
	s.wantAdmitted(orders, north, "bob@x.org/1/0/1", "bob@x.org/1/0/1")
}

// Earlier versions did not record when a table gained its owner column.
func TestOldRowsFromBeforeTheOwnerColumnStayAGap(t *testing.T) {
	const before = `{"name":"n","kind":"numeric","max":99},{"name":"y","kind":"boolean"}`
	for _, rewritten := range []bool{false, true} {
		s := newShop(t)
		old := s.tableOf("old", before)
		s.add(old, records.Loose, "///1 ///2")
		s.add(s.table("guests", asKey), records.Loose, "ann/1/0/1 /2/0/2")
		tx, err := old.Edit(t.Context())
		must(t, err)
		tx.SetSchema(s.schema("old", before+","+who))
		must(t, tx.Commit())
		must(t, old.Pass(t.Context(), func(pass *table.RowPass) error {
			pass.RemoveValue("late-owners")
			_, err := pass.DestroyRows(func(row schemas.Row, _ *engine.Meta) bool {
				return rewritten && row[0] == 2 && math.IsNaN(row[2])
			})
			return err
		}))
		want := map[bool]string{false: "2 0", true: "1 0"}[rewritten]
		s.add(old, records.Loose, "ann///3 ///4")
		for range 2 {
			o := s.find("ann")
			if got := fmt.Sprint(o.Tables[0].Ownerless, o.Tables[1].Ownerless); got != want {
				t.Errorf("rewritten %v: the tables have gaps of %s rows, want %s", rewritten, got,
					want)
			}
			s.finish(o)
		}
	}
}

// The schema has changed since the import, and its only customer is erased.
func TestAnErasureDoesNotTurnOldGuestsIntoAGap(t *testing.T) {
	const rest = `{"name":"y","kind":"boolean"},` + who
	s := newShop(t)
	old := s.tableOf("old", `{"name":"n","kind":"numeric","max":9},`+rest)
	s.add(old, records.Loose, "ann///1 ///2")
	tx, err := old.Edit(t.Context())
	must(t, err)
	tx.SetSchema(s.schema("old", `{"name":"n","kind":"numeric","max":99},`+rest))
	must(t, tx.Commit())
	s.erase("ann")
	if gaps := s.find("bob").Gaps(); len(gaps) > 0 {
		t.Errorf("gaps: %v", gaps)
	}
}
