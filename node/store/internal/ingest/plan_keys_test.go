package ingest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// ordersSchema returns a schema that includes an order's number as a feature, so that tests can
// identify rows. It ignores id and customer, unless they are among the extra columns.
func ordersSchema(more ...schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "paid", Columns: append(more,
		schemas.Column{Name: "n", Kind: schemas.Numeric, Max: 1e9},
		schemas.Column{Name: "total", Kind: schemas.Numeric, Max: 1000},
		schemas.Column{Name: "paid", Kind: schemas.Boolean, Required: true})}
	for _, name := range []string{"id", "customer"} {
		if _, end := s.Place(name); end == 0 {
			s.Ignore = append(s.Ignore, name)
		}
	}
	s.Complete()
	return s
}

func ordersTable(t testing.TB, more ...schemas.Column) *fixture {
	s := openFixture(t, t.TempDir())
	must(t, s.SetSchema(ordersSchema(more...)))
	return s
}

// orderLines returns a file of orders with the given numbers and totals.
func orderLines(numbers []int, total func(n int) int) string {
	b := []byte("id,customer,n,total,paid\n")
	for _, n := range numbers {
		b = fmt.Appendf(b, "A%d,c%d,%[1]d,%[3]d,%v\n", n, n%50, total(n), n%3 == 0)
	}
	return string(b)
}

func numbersFrom(from, to int) (numbers []int) {
	for n := from; n < to; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// ordersFrom returns a file with the orders numbered in [from, to).
func ordersFrom(from, to int) string {
	return orderLines(numbersFrom(from, to), func(n int) int { return n % 900 })
}

func importOrders(t testing.TB, s *fixture, file string, src Source) Imported {
	t.Helper()
	src.Name = "orders.csv"
	got, err := s.Import(t.Context(), strings.NewReader(file), src)
	must(t, err)
	return got
}

func wantImported(t *testing.T, got Imported, added, replaced, unchanged int) {
	t.Helper()
	if got.Added != added || got.Replaced != replaced || got.Unchanged != unchanged {
		t.Fatalf("%s; want %d added, %d replaced and %d unchanged", got, added, replaced, unchanged)
	}
}

// storedOrder holds the stored fields of an order.
type storedOrder struct {
	total int
	part  engine.Part
	first int64
}

// ordersIn returns the stored orders by number. It fails the test if an order is stored twice.
func ordersIn(t testing.TB, s *fixture) map[int]storedOrder {
	t.Helper()
	sn, all := s.Snapshot(), map[int]storedOrder{}
	defer sn.Close()
	at, _ := sn.State().Schema.Place("n")
	must(t, sn.Scan(func(row schemas.Row, m *engine.Meta) error {
		if _, twice := all[int(row[at])]; twice {
			return fmt.Errorf("order %v is there twice", row[at])
		}
		all[int(row[at])] = storedOrder{int(row[at+1]), m.Part, m.FirstSeen}
		return nil
	}))
	return all
}

// onDay sets the store's clock to the given day and returns that time.
func onDay(s *fixture, day int) int64 {
	now := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
	s.TestHooks().SetNow(func() time.Time { return now })
	return now.Unix()
}

func TestOverlappingExportsAreOneExport(t *testing.T) {
	tier.Long.Require(t)
	daily, once := ordersTable(t, orderKey), ordersTable(t, orderKey)
	wantImported(t, importOrders(t, daily, ordersFrom(0, 700), Source{}), 700, 0, 0)
	for day := 1; day < 30; day++ {
		got := importOrders(t, daily, ordersFrom(100*day, 100*day+700),
			Source{Exports: records.Rows})
		wantImported(t, got, 100, 0, 600)
	}
	importOrders(t, once, ordersFrom(0, 3600), Source{})
	for _, part := range engine.Parts() {
		a, err := daily.Rows(part)
		must(t, err)
		b, err := once.Rows(part)
		if err != nil || !slices.EqualFunc(a, b, slices.Equal) {
			t.Errorf("%s: %d rows, but one export gives %d or others: %v", part, len(a), len(b),
				err)
		}
	}
	if n, _ := daily.Count(engine.Validation); n < 650 || n > 790 { // 720 ± 3 standard deviations
		t.Errorf("%d of 3600 rows are for validation", n)
	}
	before := daily.State().Revision
	again := importOrders(t, daily, ordersFrom(2900, 3600), Source{})
	if !again.Already || daily.State().Revision != before || len(daily.List()) != 30 {
		t.Errorf("the last export again: %s", again)
	}
}

func TestRepeatedKeyIsRefused(t *testing.T) {
	s := ordersTable(t, orderKey)
	importOrders(t, s, ordersFrom(0, 5), Source{})
	before := ordersIn(t, s)
	file := orderLines([]int{1, 7, 8, 7, 9, 9}, func(int) int { return 500 })
	_, err := s.Import(t.Context(), strings.NewReader(file), Source{Name: "lines.csv"})
	nodetest.WantError(t, err, "lines 3 and 5 have the same key (id)", "2 rows in total",
		"key: true")
	_, other := s.Append(t.Context(), strings.NewReader(file), Source{}, "")
	if !errors.Is(err, ErrRepeatedKey) || !errors.Is(other, ErrRepeatedKey) ||
		!maps.Equal(ordersIn(t, s), before) {
		t.Errorf("%v; %v; %v", err, other, ordersIn(t, s))
	}
	wider := ordersSchema(orderKey)
	wider.Columns[2].Key = true // the total distinguishes the lines of an order
	must(t, s.SetSchema(wider))
	wantImported(t, importOrders(t, s, ordersFrom(3, 6)+"A4,c,4,77,0\n",
		Source{Exports: records.Rows}), 2, 0, 2)
	nodetest.WantError(t, s.SetSchema(ordersSchema(orderKey)), "column total has key false")
}

func TestRowsFromBeforeTheKeyAreRecognised(t *testing.T) {
	s := ordersTable(t)
	onDay(s, 0)
	old := ordersSchema()
	importOrders(t, s, ordersFrom(0, 1500), Source{})
	want := ordersIn(t, s)
	must(t, s.SetSchema(ordersSchema(orderKey, orderOwner)))
	onDay(s, 1)
	wantImported(t, importOrders(t, s, ordersFrom(1000, 1600), Source{}), 100, 500, 0)
	wantImported(t, importOrders(t, s, ordersFrom(0, 1600), Source{}), 0, 1000, 600)
	got := ordersIn(t, s)
	maps.DeleteFunc(got, func(n int, _ storedOrder) bool { return n >= 1500 })
	if !maps.Equal(got, want) {
		t.Error("old rows have changed their part or their first period")
	}
	rows, err := s.RowsAs(old, engine.Train)
	if n, _ := s.CountAs(old, engine.Train); err != nil || len(rows) != n || n < 1200 ||
		len(rows[0]) != 3 {
		t.Errorf("a job of the old schema gets %d of %d rows: %v", len(rows), n, err)
	}
	owned := ordersSchema(schemas.Column{Name: "customer", Owner: true, Required: true})
	if n, err := s.CountAs(owned, engine.Train); n != len(rows) {
		t.Errorf("%d of %d rows have got their owner: %v", n, len(rows), err)
	}
}

func TestDeletingOldImportsRemovesTheCopiesFromBeforeTheKey(t *testing.T) {
	s := ordersTable(t)
	importOrders(t, s, ordersFrom(0, 100), Source{})
	importOrders(t, s, ordersFrom(0, 110), Source{Exports: records.Rows})
	must(t, s.SetSchema(ordersSchema(orderKey)))
	wantImported(t, importOrders(t, s, ordersFrom(0, 120), Source{}), 10, 110, 0)
	for _, old := range s.List()[:2] {
		_, err := s.Delete(old.ID)
		must(t, err)
	}
	if n := len(ordersIn(t, s)); n != 120 {
		t.Errorf("%d orders", n)
	}
}

// coarseOrders returns orders that are often identical except for their ids.
func coarseOrders(seed uint64, n int) string {
	chance, file := rand.New(rand.NewPCG(seed, 0)), []byte("id,customer,n,total,paid\n")
	for i := range n {
		file = fmt.Appendf(file, "%d-%d,c,%d,%d,1\n", seed, i, chance.IntN(9), chance.IntN(9))
	}
	return string(file)
}

func TestRowsThatAreEqualByChanceAllCount(t *testing.T) {
	s := ordersTable(t)
	importOrders(t, s, coarseOrders(1, 500), Source{})
	importOrders(t, s, coarseOrders(2, 500), Source{})
	must(t, s.SetSchema(ordersSchema(orderKey)))
	wantImported(t, importOrders(t, s, coarseOrders(3, 500), Source{}), 500, 0, 0)
	wantImported(t, importOrders(t, s, coarseOrders(2, 500), Source{}), 0, 500, 0)
}

func TestRepeatedRowsWithoutKeyOrTimeAreSkipped(t *testing.T) {
	reversed := numbersFrom(0, 310)
	slices.Reverse(reversed)
	for file, equal := range map[string]int{ordersFrom(0, 310): 300, ordersFrom(250, 560): 50,
		orderLines(reversed, func(n int) int { return n }): 300} {
		s := ordersTable(t)
		importOrders(t, s, ordersFrom(0, 300), Source{})
		wantImported(t, importOrders(t, s, file, Source{}), 310-equal, 0, equal)
		ordersIn(t, s)
	}
	s := ordersTable(t)
	importOrders(t, s, ordersFrom(0, 600), Source{})
	must(t, s.SetSchema(ordersSchema(orderOwner)))
	wantImported(t, importOrders(t, s, ordersFrom(500, 700), Source{}), 100, 100, 0)
	wantImported(t, importOrders(t, s, ordersFrom(600, 800), Source{}), 100, 0, 100)
}

// Skipping the equal rows of a sliding window would lose the new rows that equal older ones.
func TestAPartialOverlapOfCommonRowsIsRefused(t *testing.T) {
	lines := strings.SplitAfter(coarseOrders(1, 1500), "\n")
	export := func(from, to int) string { return lines[0] + strings.Join(lines[1+from:1+to], "") }
	s := ordersTable(t)
	importOrders(t, s, export(0, 1000), Source{})
	_, err := s.Import(t.Context(), strings.NewReader(export(500, 1500)), Source{})
	if !errors.Is(err, ErrOverlap) {
		t.Errorf("a sliding window: %v", err)
	}
	wantImported(t, importOrders(t, s, export(0, 1500), Source{}), 500, 0, 1000)
}

func TestGatheredHistoriesAreNoChange(t *testing.T) {
	s := openFixture(t, t.TempDir())
	schema := &schemas.Schema{Name: "log", Unit: "purchase", Label: "item",
		Columns: []schemas.Column{
			{Name: "customer", Owner: true, Key: true}, {Name: "at", Kind: schemas.Time, Key: true},
			{Name: "history", Kind: schemas.Sequence, Length: 3, Max: 9, Of: "item",
				By: "customer"},
			{Name: "item", Kind: schemas.ID, Min: 1, Max: 9, Key: true}}}
	schema.Complete()
	must(t, s.SetSchema(schema))
	const header = "customer,at,item\n"
	importOrders(t, s, header+"ann,1,1\nann,2,2\n", Source{Part: engine.Train})
	wantImported(t, importOrders(t, s, header+"ann,2,2\nann,2,3\n", Source{Part: engine.Train}), 1,
		0, 1)
	rows, err := s.RowsAs(schema.WithoutKeys(), engine.Train)
	if err != nil || len(rows) != 3 || !slices.Equal(rows[2][2:], schemas.Row{0, 1, 2, 3}) {
		t.Errorf("%v, %v", rows, err)
	}
}

func TestPrivateJobsTakeRowsThatKeysDeal(t *testing.T) {
	s := ordersTable(t, orderKey)
	shares := engine.Shares{Train: 70, Validation: 20, Held: 10}
	got := importOrders(t, s, ordersFrom(0, 300), Source{Shares: shares}).Import
	rows, err := s.PrivateRows(ordersSchema())
	if err != nil || got.Held == 0 || len(rows) != got.Train+got.Validation {
		t.Errorf("%d rows of %+v: %v", len(rows), got, err)
	}
}

func TestBatchesAreSafeToRepeat(t *testing.T) {
	s := ordersTable(t)
	send := func(file, token string, added int) {
		t.Helper()
		got, err := s.Append(t.Context(), strings.NewReader(file), Source{}, token)
		if err != nil || got.Added != added || got.Already != (added == 0) ||
			got.To != s.State().Revision || len(got.After) != added {
			t.Fatalf("%+v, want %d added: %v", got, added, err)
		}
	}
	onDay(s, 0)
	send(ordersFrom(0, 3), "", 3)
	send(ordersFrom(0, 3), "one", 3)
	s = reopen(t, s)
	onDay(s, 6)
	send(ordersFrom(0, 3), "", 0)
	send(ordersFrom(0, 3), "one", 0)
	for file, want := range map[string]error{ordersFrom(3, 5): ErrTokenReused,
		ordersFrom(3, 5) + "x,c,1,bad,1\n": ErrNotImported} {
		_, err := s.Append(t.Context(), strings.NewReader(file), Source{}, "one")
		if !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	onDay(s, 8)
	send(ordersFrom(0, 3), "", 3)
	if list := s.List(); len(list) != 1 || list[0].Rows != 9 {
		t.Fatalf("%+v", list)
	}
	_, err := s.Delete(s.List()[0].ID)
	must(t, err)
	send(ordersFrom(0, 3), "", 3)
}
