package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/table"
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

var (
	orderKey   = schemas.Column{Name: "id", Key: true}
	orderOwner = schemas.Column{Name: "customer", Owner: true}
)

func ordersStore(t testing.TB, more ...schemas.Column) *Store {
	s := openTestStore(t, t.TempDir())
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

func importOrders(t testing.TB, s *Store, file string, src Source) Imported {
	t.Helper()
	src.Name = "orders.csv"
	if s.Schema().Keyed() {
		src.Exports = cmp.Or(src.Exports, ExportsRows)
	}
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
	part  Part
	first int64
}

// ordersIn returns the stored orders by number. It fails the test if an order is stored twice.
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

// onDay sets the store's clock to the given day and returns that time.
func onDay(s *Store, day int) int64 {
	now := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
	s.db().SetNow(func() time.Time { return now })
	return now.Unix()
}

// TestKeyedTableIsAMap compares a keyed table with a map under random imports, batches, deletions,
// restarts and restores.
func TestKeyedTableIsAMap(t *testing.T) {
	tier.Long.Require(t)
	chance, s := rand.New(rand.NewPCG(4, 2)), ordersStore(t, orderKey)
	want, first, from := map[int]storedOrder{}, map[int]int64{}, map[int][]string{}
	behind := false // true if no new key has arrived since the last restore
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
			for _, ids := range from {
				for k, id := range ids {
					ids[k] = restored[slices.IndexFunc(list,
						func(i Import) bool { return i.ID == id })].ID
				}
			}
		case draw < 4 && len(s.List()) > 0:
			gone, err := s.Delete(s.List()[chance.IntN(len(s.List()))].ID)
			must(t, err)
			for n := range want {
				if from[n] = slices.DeleteFunc(from[n],
					func(id string) bool { return id == gone.ID }); len(from[n]) == 0 {
					delete(want, n)
				}
			}
		default:
			numbers := chance.Perm(4000)[:1+chance.IntN(1500)]
			total, part := chance.IntN(2), Parts()[chance.IntN(3)]
			got, id := sendOrders(t, s, orderLines(numbers, func(int) int { return total }), part,
				draw > 7)
			var counts [3]int
			if behind && slices.ContainsFunc(numbers, func(n int) bool { return first[n] == 0 }) {
				now, behind = table.UnknownFirstSeen, false
			}
			for _, n := range numbers {
				o, has := want[n]
				switch {
				case !has:
					counts[0]++
					if first[n] == 0 {
						first[n] = now
					}
					o = storedOrder{part: part, first: first[n]}
				case o.total != total:
					counts[1]++
				default:
					counts[2]++
				}
				if !has || draw <= 7 { // a batch contains only the rows that it adds
					from[n] = append(from[n], id)
				}
				o.total = total
				want[n] = o
			}
			wantImported(t, got, counts[0], counts[1], counts[2])
		}
		if got := ordersIn(t, s); !maps.Equal(got, want) {
			t.Fatalf("day %d: %d orders, want %d, or other ones", day, len(got), len(want))
		}
	}
}

// sendOrders imports a file or appends it as a batch, and returns the import that holds its new
// rows.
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

// orderRow returns the row of order n in the form that feedback uses.
func orderRow(t *testing.T, s *Store, n int, paid bool) (row schemas.Row) {
	err := readers.ReadCSV(strings.NewReader(ordersFrom(n, n+1)), "", s.Schema(),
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
	for n, paid := range []bool{true, true} { // the export later corrects order 1
		_, err := answer(fmt.Sprint(n), n, paid, false)
		must(t, err)
	}
	onDay(s, 1)
	wantImported(t, importOrders(t, s, ordersFrom(0, 4), Source{}), 2, 1, 1)
	for _, paid := range []bool{false, true} {
		if _, err := answer("late", 2, paid, false); !errors.Is(err, ErrAnswered) {
			t.Errorf("feedback after the export: %v", err)
		}
	}
	taken, err := answer("late", 2, true, true)
	if err != nil || taken.Corrected != 1 || len(taken.Added[0]) != 0 || len(ordersIn(t, s)) != 4 {
		t.Errorf("a correction: %+v, %v", taken, err)
	}
	wantImported(t, importOrders(t, s, ordersFrom(2, 3), Source{}), 0, 1, 0)
	for _, r := range s.List() {
		_, err = s.Delete(r.ID)
		must(t, err)
	}
	if _, err := answer("again", 1, false, false); err != nil || ordersIn(t, s)[1].first != first {
		t.Errorf("after a deletion: %+v, want first seen at %d: %v", ordersIn(t, s), first, err)
	}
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
	wantImported(t, f.add("a", "77@1=1 5@1=2 5@1=3 5@1=6"), 3, 1, 0)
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
			wantImported(t, importOrders(t, s, file, Source{}), 0, 0, 2000)
		} else {
			wantImported(t, importOrders(t, s, file, Source{}), 1000, 1000, 0)
		}
	})
}
