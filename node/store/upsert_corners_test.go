package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// keyByN makes column n the key of the named table.
func (f *forgetful) keyByN(table string) {
	keyed := *f.named(table).Schema()
	keyed.Columns = slices.Clone(keyed.Columns)
	keyed.Columns[2].Key = true
	f.ok(f.named(table).SetSchema(&keyed))
}

func TestHiddenRowWithoutATimeStartsANewLife(t *testing.T) {
	f := newForgetful(t)
	f.table("a", numberedOwner)
	f.keyByN("a")
	f.add("a", "5@=1 5@=2 5@0=3")
	f.keeping(10)
	f.wantStored(f.run(11), "", 3, "most of the table")
	wantImported(t, f.add("a", "5@=1 5@0=3"), 0, 1, 0)
	f.wantStored(f.run(7), "1", 0, "")
}

func TestCorrectionOfTwoPredictionsWithOneKeyKeepsTheRow(t *testing.T) {
	for _, paid := range []bool{false, true} {
		s := ordersStore(t, orderKey)
		must(t, s.AddExample("first", orderRow(t, s, 1, false), s.db().Now()))
		rows := []schemas.Row{orderRow(t, s, 1, paid)}
		_, err := s.AddOutcomes([]Outcome{{ID: "second", Rows: rows}, {ID: "first", Rows: rows}},
			true, s.db().Now())
		must(t, err)
		if got, err := s.Rows(Train); err != nil || !slices.EqualFunc(got, rows, sameValues) {
			t.Errorf("the table has %v, want %v: %v", got, rows, err)
		}
	}
}

func sameValues(a, b schemas.Row) bool { return fmt.Sprint(a) == fmt.Sprint(b) }

func TestCopiesKeepTheirKeyWhenTheFirstIsDeleted(t *testing.T) {
	s := ordersStore(t)
	first := importOrders(t, s, ordersFrom(0, 100), Source{}).Import
	importOrders(t, s, ordersFrom(0, 110), Source{Exports: ExportsRows})
	keyed := ordersSchema()
	keyed.Columns[0].Key = true
	must(t, s.SetSchema(keyed))
	_, err := s.Append(t.Context(), strings.NewReader(ordersFrom(110, 111)), Source{}, "")
	must(t, err)
	_, err = s.Delete(first.ID)
	must(t, err)
	wantImported(t, importOrders(t, s, ordersFrom(0, 130), Source{}), 19, 0, 111)
	if n := len(ordersIn(t, s)); n != 130 {
		t.Errorf("%d orders", n)
	}
}

func TestReplacedRowLeavesTheHistories(t *testing.T) {
	f := newForgetful(t)
	add, histories := f.historyTable("who")
	f.keyByN("h")
	add("5@-4=1 5@-3=2")
	add("6@-4=1 5@-3=2") // the first purchase was another customer's
	if got, want := histories(), "[0 0 0] [0 0 0]"; got != want {
		t.Errorf("histories %s, want %s", got, want)
	}
}

func TestNumberedOwnerIsFoundAsFilesSpellIt(t *testing.T) {
	f := newForgetful(t)
	f.table("hashed", hashedOwner)
	f.table("numbered", numberedOwner)
	const export = "0077@-3=1 77@-2=2 5@-1=3"
	f.add("hashed", export)
	f.add("numbered", export)
	f.erase("0077")
	f.want("hashed", "2 3") // with hashed ids, 77 and 0077 are different customers
	f.want("numbered", "3")
	if got := f.add("numbered", "0077@-3=1"); got.Blocked != 1 {
		t.Errorf("the old export: %s", got)
	}
}
