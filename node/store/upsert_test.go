package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model/data"
	"choir.example/node/internal/nodetest"
)

// ordersSchema has an order's number as a feature too, so that tests can tell rows. It ignores id
// and customer, unless they are among the further columns.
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

var (
	orderKey   = schemas.Column{Name: "id", Key: true}
	orderOwner = schemas.Column{Name: "customer", Owner: true}
)

func ordersStore(t testing.TB, more ...schemas.Column) *Store {
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(ordersSchema(more...)))
	return s
}

// orderLines returns a file with the orders of these numbers and totals.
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

// ordersFrom returns a file with the orders from one number up to another.
func ordersFrom(from, to int) string {
	return orderLines(numbersFrom(from, to), func(n int) int { return n % 900 })
}

func importOrders(t testing.TB, s *Store, file string, src Source) Imported {
	t.Helper()
	src.Name = "orders.csv"
	got, err := s.Import(t.Context(), strings.NewReader(file), src)
	must(t, err)
	return got
}

func wantImported(t *testing.T, got Imported, added, replaced, unchanged, recognised int) {
	t.Helper()
	if got.Added != added || got.Replaced != replaced || got.Unchanged != unchanged ||
		got.Recognised != recognised {
		t.Fatalf("%s; want %d added, %d replaced, %d unchanged and %d recognised", got, added, replaced,
			unchanged, recognised)
	}
}

// storedOrder is what the store has of an order.
type storedOrder struct {
	total int
	part  Part
	first int64
}

// ordersIn returns the stored orders by number. None may be there twice.
func ordersIn(t testing.TB, s *Store) map[int]storedOrder {
	t.Helper()
	sn, all := s.Snapshot(), map[int]storedOrder{}
	defer sn.Close()
	at, _ := sn.Schema().Place("n")
	must(t, sn.Scan(func(row schemas.Row, m *Meta) error {
		if _, twice := all[int(row[at])]; twice {
			return fmt.Errorf("order %v is there twice", row[at])
		}
		all[int(row[at])] = storedOrder{int(row[at+1]), m.Part, m.FirstSeen}
		return nil
	}))
	return all
}

// onDay sets the store's clock, and returns its time.
func onDay(s *Store, day int) int64 {
	now := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
	s.db().SetNow(func() time.Time { return now })
	return now.Unix()
}

func TestOverlappingExportsAreOneExport(t *testing.T) {
	tier.Long.Require(t)
	daily, once := ordersStore(t, orderKey), ordersStore(t, orderKey)
	wantImported(t, importOrders(t, daily, ordersFrom(0, 700), Source{}), 700, 0, 0, 0)
	for day := 1; day < 30; day++ {
		got := importOrders(t, daily, ordersFrom(100*day, 100*day+700), Source{})
		wantImported(t, got, 100, 0, 600, 0)
	}
	importOrders(t, once, ordersFrom(0, 3600), Source{})
	for _, part := range Parts() {
		a, err := daily.Rows(part)
		must(t, err)
		b, err := once.Rows(part)
		if err != nil || !slices.EqualFunc(a, b, slices.Equal) {
			t.Errorf("%s: %d rows, but one export gives %d or others: %v", part, len(a), len(b), err)
		}
	}
	if n, _ := daily.Count(Validation); n < 650 || n > 790 { // 720 ± 3 deviations
		t.Errorf("%d of 3600 rows are for validation", n)
	}
	before := daily.Revision()
	again := importOrders(t, daily, ordersFrom(2900, 3600), Source{})
	if !again.Already || daily.Revision() != before || len(daily.List()) != 30 {
		t.Errorf("the last export again: %s", again)
	}
}

// TestKeyedTableIsAMap draws imports, batches, deletions, restarts and restores.
func TestKeyedTableIsAMap(t *testing.T) {
	tier.Long.Require(t)
	chance, s := rand.New(rand.NewPCG(4, 2)), ordersStore(t, orderKey)
	want, first, from := map[int]storedOrder{}, map[int]int64{}, map[int]string{}
	behind := false // no new key has come since the last restore
	for day := range 40 {
		now := onDay(s, day)
		switch draw := chance.IntN(10); {
		case draw == 0:
			s = reopen(t, s)
		case draw == 1:
			lock, unlock := nodetest.LockPair(t)
			file, list := backup(t, s, lock), s.List()
			s, behind = openTestStore(t, t.TempDir()), true
			restored, err := s.Restore(t.Context(), bytes.NewReader(file), unlock, 0, nil)
			must(t, err)
			for n, id := range from {
				from[n] = restored[slices.IndexFunc(list, func(i Import) bool { return i.ID == id })].ID
			}
		case draw < 4 && len(s.List()) > 0:
			gone, err := s.Delete(s.List()[chance.IntN(len(s.List()))].ID)
			must(t, err)
			maps.DeleteFunc(want, func(n int, _ storedOrder) bool { return from[n] == gone.ID })
			maps.DeleteFunc(from, func(_ int, id string) bool { return id == gone.ID })
		default:
			numbers := chance.Perm(4000)[:1+chance.IntN(1500)]
			total, part := chance.IntN(2), Parts()[chance.IntN(3)]
			got, id := sendOrders(t, s, orderLines(numbers, func(int) int { return total }), part, draw > 7)
			var counts [3]int
			if behind && slices.ContainsFunc(numbers, func(n int) bool { return first[n] == 0 }) {
				now, behind = UnknownFirstSeen, false
			}
			for _, n := range numbers {
				o, has := want[n]
				switch {
				case !has:
					counts[0]++
					if first[n] == 0 {
						first[n] = now
					}
					o, from[n] = storedOrder{part: part, first: first[n]}, id
				case o.total != total:
					counts[1]++
				default:
					counts[2]++
				}
				o.total = total
				want[n] = o
			}
			wantImported(t, got, counts[0], counts[1], counts[2], 0)
		}
		if got := ordersIn(t, s); !maps.Equal(got, want) {
			t.Fatalf("day %d: %d orders, want %d, or other ones", day, len(got), len(want))
		}
	}
}

// sendOrders imports a file or appends it, and returns the import of its new rows.
func sendOrders(t *testing.T, s *Store, file string, part Part, batch bool) (Imported, string) {
	if !batch {
		got := importOrders(t, s, file, Source{Part: part})
		return got, got.Import.ID
	}
	src := Source{Name: string(part), Part: part}
	got, err := s.Append(t.Context(), strings.NewReader(file), src, "")
	must(t, err)
	id := ""
	for _, i := range s.List() {
		if strings.HasPrefix(i.File, string(part)) {
			id = i.ID
		}
	}
	return Imported{Added: got.Added, Replaced: got.Replaced, Unchanged: got.Unchanged}, id
}

func TestRepeatedKeyIsRefused(t *testing.T) {
	s := ordersStore(t, orderKey)
	importOrders(t, s, ordersFrom(0, 5), Source{})
	before := ordersIn(t, s)
	file := orderLines([]int{1, 7, 8, 7, 9, 9}, func(int) int { return 500 })
	_, err := s.Import(t.Context(), strings.NewReader(file), Source{Name: "lines.csv"})
	nodetest.WantError(t, err, "lines 3 and 5 have the same key (id)", "2 of its rows", "key: true")
	_, other := s.Append(t.Context(), strings.NewReader(file), Source{}, "")
	if !errors.Is(err, ErrRepeatedKey) || !errors.Is(other, ErrRepeatedKey) ||
		!maps.Equal(ordersIn(t, s), before) {
		t.Errorf("%v; %v; %v", err, other, ordersIn(t, s))
	}
	wider := ordersSchema(orderKey)
	wider.Columns[2].Key = true // the total tells the lines of an order apart
	must(t, s.SetSchema(wider))
	wantImported(t, importOrders(t, s, ordersFrom(3, 6)+"A4,c,4,77,0\n", Source{}), 2, 0, 2, 0)
	nodetest.WantError(t, s.SetSchema(ordersSchema(orderKey)), "column total has key false")
}

func TestRowsFromBeforeTheKeyAreRecognised(t *testing.T) {
	s := ordersStore(t)
	onDay(s, 0)
	old := ordersSchema()
	importOrders(t, s, ordersFrom(0, 1500), Source{})
	want := ordersIn(t, s)
	must(t, s.SetSchema(ordersSchema(orderKey, orderOwner)))
	onDay(s, 1)
	wantImported(t, importOrders(t, s, ordersFrom(1000, 1600), Source{}), 100, 0, 0, 500)
	wantImported(t, importOrders(t, s, ordersFrom(0, 1600), Source{}), 0, 0, 600, 1000)
	got := ordersIn(t, s)
	maps.DeleteFunc(got, func(n int, _ storedOrder) bool { return n >= 1500 })
	if !maps.Equal(got, want) {
		t.Error("old rows have changed their part or their first period")
	}
	rows, err := s.RowsAs(old, Train)
	if n, _ := s.CountAs(old, Train); err != nil || len(rows) != n || n < 1200 || len(rows[0]) != 3 {
		t.Errorf("a job of the old schema gets %d of %d rows: %v", len(rows), n, err)
	}
	owned := ordersSchema(schemas.Column{Name: "customer", Owner: true, Required: true})
	if n, err := s.CountAs(owned, Train); n != len(rows) {
		t.Errorf("%d of %d rows have got their owner: %v", n, len(rows), err)
	}
}

func TestCopiesFromBeforeTheKeyAreNamed(t *testing.T) {
	s := ordersStore(t)
	importOrders(t, s, ordersFrom(0, 100), Source{})
	importOrders(t, s, ordersFrom(0, 110), Source{})
	must(t, s.SetSchema(ordersSchema(orderKey)))
	got := importOrders(t, s, ordersFrom(0, 120), Source{})
	wantImported(t, got, 10, 0, 0, 110)
	if !strings.HasPrefix(got.Overlap, "100 rows were stored more") {
		t.Errorf("it says %q", got.Overlap)
	}
}

// coarseOrders returns orders whose values are often equal, but for their ids.
func coarseOrders(seed uint64, n int) string {
	chance, file := rand.New(rand.NewPCG(seed, 0)), []byte("id,customer,n,total,paid\n")
	for i := range n {
		file = fmt.Appendf(file, "%d-%d,c,%d,%d,1\n", seed, i, chance.IntN(9), chance.IntN(9))
	}
	return string(file)
}

func TestRowsThatAreEqualByChanceAllCount(t *testing.T) {
	s := ordersStore(t)
	importOrders(t, s, coarseOrders(1, 500), Source{})
	importOrders(t, s, coarseOrders(2, 500), Source{Overlap: OverlapRefuse})
	must(t, s.SetSchema(ordersSchema(orderKey)))
	wantImported(t, importOrders(t, s, coarseOrders(3, 500), Source{}), 500, 0, 0, 0)
	wantImported(t, importOrders(t, s, coarseOrders(2, 500), Source{}), 0, 0, 0, 500)
}

func TestOverlapWithoutKeyIsNamed(t *testing.T) {
	s := ordersStore(t)
	first := importOrders(t, s, ordersFrom(0, 300), Source{})
	reversed := numbersFrom(0, 310)
	slices.Reverse(reversed)
	for file, equal := range map[string]int{ordersFrom(0, 310): 300, ordersFrom(250, 550): 50,
		orderLines(reversed, func(n int) int { return n }): 300} {
		_, err := s.Import(t.Context(), strings.NewReader(file), Source{Overlap: OverlapRefuse})
		nodetest.WantError(t, err, first.Import.ID, fmt.Sprintf(": %d of its", equal), "key: true")
		if !errors.Is(err, ErrOverlap) || len(s.List()) != 1 {
			t.Fatalf("%v, and %d imports", err, len(s.List()))
		}
	}
	if got := importOrders(t, s, ordersFrom(300, 600), Source{}); got.Overlap != "" {
		t.Error(got.Overlap)
	}
	must(t, s.SetSchema(ordersSchema(orderOwner)))
	if got := importOrders(t, s, ordersFrom(500, 700), Source{}); got.Added != 100 ||
		got.Named != 100 || got.Overlap != "" {
		t.Errorf("%s: %q", got, got.Overlap)
	}
	if got := importOrders(t, s, ordersFrom(600, 800), Source{}); got.Added != 200 ||
		!strings.Contains(got.Overlap, "100 of its 200 rows") {
		t.Errorf("%s: %q", got, got.Overlap)
	}
}

func TestGatheredHistoriesAreNoChange(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	schema := &schemas.Schema{Name: "log", Unit: "purchase", Label: "item", Columns: []schemas.Column{
		{Name: "customer", Owner: true, Key: true}, {Name: "at", Kind: schemas.Time, Key: true},
		{Name: "history", Kind: schemas.Sequence, Length: 3, Max: 9, Of: "item", By: "customer"},
		{Name: "item", Kind: schemas.ID, Min: 1, Max: 9, Key: true}}}
	schema.Complete()
	must(t, s.SetSchema(schema))
	const header = "customer,at,item\n"
	importOrders(t, s, header+"ann,1,1\nann,2,2\n", Source{Part: Train})
	wantImported(t, importOrders(t, s, header+"ann,2,2\nann,2,3\n", Source{Part: Train}), 1, 0, 1, 0)
	rows, err := s.RowsAs(schema.WithoutKeys(), Train)
	if err != nil || len(rows) != 3 || !slices.Equal(rows[2][2:], schemas.Row{0, 1, 2, 3}) {
		t.Errorf("%v, %v", rows, err)
	}
}

func TestPrivateJobsTakeRowsThatKeysDeal(t *testing.T) {
	s := ordersStore(t, orderKey)
	got := importOrders(t, s, ordersFrom(0, 300), Source{Shares: Shares{70, 20, 10}}).Import
	rows, err := s.PrivateRows(ordersSchema())
	if err != nil || got.Held == 0 || len(rows) != got.Train+got.Validation {
		t.Errorf("%d rows of %+v: %v", len(rows), got, err)
	}
}

// orderRow returns the row of order n, as feedback has it.
func orderRow(t *testing.T, s *Store, n int, paid bool) (row schemas.Row) {
	err := data.ReadCSV(strings.NewReader(ordersFrom(n, n+1)), "", s.Schema(),
		func(_ int, r schemas.Row) (err error) {
			row, err = s.Schema().WithLabel(r, paid)
			return err
		})
	must(t, err)
	return row
}

func TestFeedbackAndExportAreOneRow(t *testing.T) {
	s := ordersStore(t, orderKey)
	answer := func(id string, n int, paid, replace bool) (Taken, error) {
		rows := []schemas.Row{orderRow(t, s, n, paid)}
		return s.AddOutcomes([]Outcome{{ID: id, Rows: rows}}, replace, s.db().Now())
	}
	first := onDay(s, 0)
	for n, paid := range []bool{true, true} { // the export knows better about order 1
		_, err := answer(fmt.Sprint(n), n, paid, false)
		must(t, err)
	}
	onDay(s, 1)
	wantImported(t, importOrders(t, s, ordersFrom(0, 4), Source{}), 2, 1, 1, 0)
	for _, paid := range []bool{false, true} {
		if _, err := answer("late", 2, paid, false); !errors.Is(err, ErrAnswered) {
			t.Errorf("feedback after the export: %v", err)
		}
	}
	taken, err := answer("late", 2, true, true)
	if err != nil || taken.Corrected != 1 || len(taken.Added[0]) != 0 || len(ordersIn(t, s)) != 4 {
		t.Errorf("a correction: %+v, %v", taken, err)
	}
	wantImported(t, importOrders(t, s, ordersFrom(2, 3), Source{}), 0, 1, 0, 0)
	_, err = s.Delete(FeedbackID)
	must(t, err)
	if _, err := answer("again", 1, false, false); err != nil || ordersIn(t, s)[1].first != first {
		t.Errorf("after a deletion: %+v, want first seen at %d: %v", ordersIn(t, s), first, err)
	}
}

func TestBatchesAreSafeToRepeat(t *testing.T) {
	s := ordersStore(t)
	send := func(file, token string, added int) {
		t.Helper()
		got, err := s.Append(t.Context(), strings.NewReader(file), Source{}, token)
		if err != nil || got.Added != added || got.Already != (added == 0) || got.To != s.Revision() ||
			len(got.After) != added {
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

func TestKeyKeepsItsFirstPeriodThroughErasureAndExpiry(t *testing.T) {
	f := newForgetful(t)
	schema := f.table("a", hashedOwner).Schema()
	keyed := *schema
	keyed.Columns = slices.Clone(schema.Columns)
	keyed.Columns[2].Key = true
	must(t, f.named("a").SetSchema(&keyed))
	f.keep.All = 10 * oneDay
	f.restart()
	f.add("a", "77@-1=1 5@-9=2 5@-1=3 5@-1=4 5@-1=5")
	f.erase("77")
	f.now = f.now.Add(2 * oneDay)
	_, err := f.Expire(t.Context(), Sweep{Destroy: true, Confirm: true})
	must(t, err)
	f.want("a", "3 4 5")
	f.restart()
	got := f.add("a", "77@-1=1 5@-9=2 5@-1=3")
	if got.Blocked != 1 || got.Expired != 1 || got.Added != 0 {
		t.Errorf("the old export: %s", got)
	}
	wantImported(t, f.add("a", "77@1=1 5@1=2 5@1=3 5@1=6"), 3, 1, 0, 0)
	for n, o := range ordersIn(t, f.named("a")) {
		if old := o.first == f.start.Unix(); old != (n < 6) {
			t.Errorf("row %d was first seen at %d", n, o.first)
		}
	}
}

func TestKeyedImportSurvivesCrashesAndAFullDisk(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	s := openTestStore(t, dir)
	must(t, s.SetSchema(ordersSchema(orderKey)))
	importOrders(t, s, ordersFrom(0, 2000), Source{})
	must(t, s.Close())
	file := orderLines(numbersFrom(1000, 3000), func(int) int { return 999 })
	atEachWrite(t, dir, func(s *Store) error {
		_, err := s.Import(t.Context(), strings.NewReader(file), Source{})
		return err
	}, func(s *Store, done bool) {
		if done = done || len(s.List()) == 2; done {
			wantImported(t, importOrders(t, s, file, Source{}), 0, 0, 2000, 0)
		} else {
			wantImported(t, importOrders(t, s, file, Source{}), 1000, 1000, 0, 0)
		}
	})
}
