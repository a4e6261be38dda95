package store

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// crawled returns a log in which a crawler has viewed many items, and two customers three others.
func crawled(f *forgetful, schema *schemas.Schema, items int) *Store {
	var text strings.Builder
	text.WriteString(eventHeader)
	for i := range items {
		fmt.Fprintf(&text, "%d,s%d,crawler,view,p%d,\n", f.now.Unix()-9*24*3600+int64(i), i/8, i)
	}
	s, _ := f.shop(schema, text.String()+customersEvents(f))
	return s
}

func customersEvents(f *forgetful) string {
	return fmt.Sprintf("%d,x,ann,view,hers,\n%d,x,ann,view,b,\n%d,y,bob,view,his,\n",
		f.start.Unix()-3, f.start.Unix()-2, f.start.Unix()-1)
}

func (f *forgetful) reclaim() {
	f.t.Helper()
	_, err := f.Expire(f.t.Context(), Sweep{Destroy: true})
	f.ok(err)
}

// wantItems checks the length of the list, and the items in each row's label and history.
func wantItems(t *testing.T, s *Store, listed int, want string) {
	t.Helper()
	sn := s.Snapshot()
	defer sn.Close()
	schema := sn.Schema()
	from, to := schema.Place("history")
	var got []string
	must(t, sn.Scan(func(row schemas.Row, _ *Meta) error {
		var items []string
		for _, id := range append(slices.Clone(row[from:to]), row[schema.LabelPlace()]) {
			if item, ok := schemas.WordOf(schema.LabelColumn(), id); ok {
				items = append(items, item)
			}
		}
		got = append(got, strings.Join(items, ">"))
		return schema.Check(row)
	}))
	n := len(schema.LabelColumn().Categories)
	if text := strings.Join(got, " "); text != want || n != listed {
		t.Errorf("%d items and the rows %.200q, want %d and %q", n, text, listed, want)
	}
}

func TestExpiryFreesThePlacesOfItems(t *testing.T) {
	f := newForgetful(t)
	s := crawled(f, eventSchema(), manyItems)
	lock, unlock := nodetest.LockPair(t)
	now := func() time.Time { return f.now }
	f.ok(f.SetKeep(Keep{All: 2 * oneDay, Now: now, Machine: now}))
	_, err := f.Expire(t.Context(), Sweep{Confirm: true})
	f.ok(err)
	const listed = 3 + 2 + 1 // declared, used, and the mark
	wantItems(t, s, listed, "hers b his")
	if _, again := f.shop(eventSchema(), eventHeader+customersEvents(f)); again.Unchanged != 3 {
		t.Errorf("the same events again: %v", again)
	}

	var saved bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &saved, lock))
	f.erase("ann")
	_, err = f.Drop("s")
	f.ok(err)
	_, err = f.Restore(t.Context(), "", &saved, unlock)
	f.ok(err)
	f.ok(f.named("s").db().CorruptEntry(f.named("s").db().State().Imports[0]))
	f.restart()
	f.repaired()
	wantItems(t, f.named("s"), listed, "his")
}

func TestRenumberingKeepsKeysAndHistories(t *testing.T) {
	f := newForgetful(t)
	schema := nodetest.ParseSchema(t, `{"name":"s","unit":"row","label":"item","grow":true,`+
		`"columns":[{"name":"at","kind":"time","key":true},{"name":"who","kind":"id",`+hashedOwner+
		`},{"name":"item","kind":"id","min":1,"max":2,"categories":["a","b"],"key":true},`+
		`{"name":"history","kind":"sequence","length":1,"max":2,"of":"item","by":"who"}]}`)
	const header = "at,who,item\n"
	const anns = "1770100000,ann,hers\n1770100001,ann,b\n"
	var text strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&text, "%d,crawler,p%d\n", 1_770_000_000+i, i)
	}
	s, _ := f.shop(schema, header+text.String()+anns)
	f.erase("crawler")
	const hers = 1103
	f.ok(s.AddExample("p", schemas.Row{1_770_100_002, 7, 1, hers}, f.now))
	wantItems(t, s, hers, "hers b hers>a")
	before := s.Snapshot()
	defer before.Close()
	f.reclaim()
	if before.Err() == nil {
		t.Error("a snapshot with the old numbers is still valid")
	}
	wantItems(t, s, 4, "hers b hers>a")
	if _, again := f.shop(schema, header+anns); again.Unchanged != 2 {
		t.Errorf("the same rows again: %v", again)
	}
}

func TestRowsUnderWayKeepTheirItemsInARenumbering(t *testing.T) {
	start := func() (f *forgetful, s *Store, body io.Reader) {
		f = newForgetful(t)
		s = crawled(f, eventSchema(), 1100)
		f.erase("crawler")
		at := f.now.Unix()
		events := fmt.Sprintf("%d,z,cy,view,his,\n%d,z,cy,view,new,\n", at, at+1)
		return f, s, io.MultiReader(strings.NewReader(eventHeader+events), atEnd(f.reclaim))
	}
	const want = "hers b his his new"

	f, s, body := start()
	_, err := s.Append(t.Context(), body, Source{}, "")
	f.ok(err)
	wantItems(t, s, 7, want)

	f, s, body = start()
	_, err = s.Import(t.Context(), body, Source{Name: "later.csv"})
	f.ok(err)
	wantItems(t, s, 1106, want) // the sweep left the table to the import
	f.reclaim()
	wantItems(t, s, 7, want)
}

func TestItemsKeepTheirNumbersBesideADamagedBlock(t *testing.T) {
	f := newForgetful(t)
	s := crawled(f, eventSchema(), 1100)
	f.erase("crawler")
	flipBlock(t, s, 0)
	f.ok(s.table.ReclaimItems(t.Context()))
	if n := len(s.Schema().LabelColumn().Categories); n != 1105 {
		t.Errorf("the table lists %d items", n)
	}
}

func TestRenumberingSurvivesAKillAtAnyPoint(t *testing.T) {
	f := newForgetful(t)
	s := crawled(f, eventSchema(), 1100)
	f.erase("crawler")
	journalled := fmt.Sprintf(eventHeader+"%d,z,cy,view,new,\n", f.now.Unix())
	_, err := s.Append(t.Context(), strings.NewReader(journalled), Source{}, "")
	f.ok(err)
	lengths := map[int]bool{}
	for _, dir := range f.crashesIn(t, f.reclaim) {
		f.dir = dir
		f.restart()
		s := f.named("s")
		listed := len(s.Schema().LabelColumn().Categories)
		lengths[listed] = true
		wantItems(t, s, listed, "hers b his new")
		f.reclaim()
		wantItems(t, s, 7, "hers b his new")
	}
	if !lengths[1106] || !lengths[7] {
		t.Errorf("the lists had the lengths %v, want both numberings", lengths)
	}
}

// The tombstone of a row without an id is a hash of its values, including the item.
func TestErasedSalesStayBlockedAfterARenumbering(t *testing.T) {
	f := newForgetful(t)
	schema := nodetest.ParseSchema(t, `{"name":"s","unit":"row","label":"item","grow":true,`+
		`"columns":[{"name":"at","kind":"time"},{"name":"who","kind":"id",`+hashedOwner+
		`},{"name":"item","kind":"id","min":1,"max":2,"categories":["a","b"]},`+
		`{"name":"history","kind":"sequence","length":1,"max":2,"of":"item","by":"who"}]}`)
	const header = "at,who,item\n"
	var text strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&text, "%d,crawler,p%d\n", 1_770_000_000+i, i)
	}
	s, _ := f.shop(schema, header+text.String()+"1770100000,ann,vase\n1770200000,bob,vase\n")
	f.erase("ann")
	f.erase("crawler")
	f.reclaim()
	if _, again := f.shop(schema, header+"1770100000,,vase\n"); again.Blocked != 1 {
		t.Errorf("the erased sale without its customer: %v", again)
	}
	wantItems(t, s, 4, "vase")
}
