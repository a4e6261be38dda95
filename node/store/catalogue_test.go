package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/productfile"
	"choir.example/internal/data/unavailable"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/products"
	"choir.example/node/store/internal/table"
)

func openSales(t *testing.T) *Store {
	s := openTestStore(t, t.TempDir())
	importPurchases(t, s, purchaseSchema(true), "a,1,10,5\n")
	return s
}

func importProducts(t *testing.T, s *Store, file string, o productfile.Options) string {
	t.Helper()
	done, err := s.Catalogue().Import(t.Context(), strings.NewReader(file), o)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(done.Changes)
}

// wantProducts checks the titles of the items 10, 20 and 30, with a minus if they are unavailable.
// It checks both the store's index and one that is loaded from the disk.
func wantProducts(t *testing.T, s *Store, want string) {
	t.Helper()
	for i, c := range []*Catalogue{s.Catalogue(), products.New(s.table)} {
		var got []string
		err := c.Use(func(index *catalogue.Index, _ uint64) error {
			for _, id := range []string{"10", "20", "30"} {
				title := ""
				if index != nil {
					title, _ = index.Title(id)
				}
				if index.Unavailable(id) {
					title += "-"
				}
				got = append(got, title)
			}
			return nil
		})
		if err != nil || strings.Join(got, ",") != want {
			t.Fatalf("index %d: got %q, %v; want %s", i, got, err, want)
		}
	}
}

func TestFilesChangeOnlyWhatTheyState(t *testing.T) {
	s := openSales(t)
	revision := s.Revision()
	wantProducts(t, s, ",,")
	for _, step := range []struct {
		file          string
		o             productfile.Options
		changes, want string
	}{
		{file: "id,title,stock\n10,A,1\n20,B,0\n20,B,0\n", changes: "{2 0 0}", want: "A,B-,"},
		{file: "id,title\n10,A\n20.0,C\n30,D\n", changes: "{1 1 0}", want: "A,C-,D"},
		{file: `{"id":10,"available":false}`, changes: "{0 1 0}", want: "A-,C-,D"},
		{"id,title\n10,E\n", productfile.Options{Replace: true, DryRun: true},
			"{0 1 2}", "A-,C-,D"},
		{"id,title\n10,E\n", productfile.Options{Replace: true}, "{0 1 2}", "E-,-,-"},
		{"id,title\n10,E\n", productfile.Options{Replace: true}, "{0 0 0}", "E-,-,-"},
		{file: "id,title\n30,D\n", changes: "{1 0 0}", want: "E-,-,D"},
		{"id,title\n10,E\n", productfile.Options{Replace: true}, "{0 0 1}", "E-,-,-"},
		{file: "id,title,stock\n20,F,\n10,E,2\n", changes: "{1 1 0}", want: "E,F-,-"},
		{"id,title,stock\n20,G,0\n20,H,4\n", productfile.Options{Variants: true},
			"{0 1 0}", "E,G,-"},
	} {
		if got := importProducts(t, s, step.file, step.o); got != step.changes {
			t.Errorf("%q: got %s, want %s", step.file, got, step.changes)
		}
		wantProducts(t, s, step.want)
	}
	conflict := strings.NewReader("id,title\n10,X\n30,Y\n30,Z\n")
	_, err := s.Catalogue().Import(t.Context(), conflict, productfile.Options{})
	if !errors.Is(err, ErrRepeatedID) {
		t.Errorf("got %v for a repeated id", err)
	}
	wantProducts(t, s, "E,G,-")
	importProducts(t, s, "id,stock\n10,0\n", productfile.Options{})
	_, err = s.Catalogue().Clear(t.Context())
	must(t, err)
	wantProducts(t, s, ",,")
	if s.Revision() != revision {
		t.Error("the catalogue changed the revision of the rows")
	}
}

func TestLargeFilesAreSpilledAndFollowed(t *testing.T) {
	const items = 12_000 // with long titles, more than the buffers hold
	s := openSales(t)
	var file strings.Builder
	file.WriteString("id,title,brand\n")
	for i := range items {
		fmt.Fprintf(&file, "p%d,%s,b%d\n", i, strings.Repeat("x", 900), i)
	}
	importProducts(t, s, file.String(), productfile.Options{})
	sum, err := s.Catalogue().Summary()
	if err != nil || sum.Items != items || s.table.State().ValueNames("~incoming") != nil {
		t.Fatalf("got %+v, %v", sum, err)
	}
	current := func() (x *catalogue.Index) {
		_ = s.Catalogue().Use(func(index *catalogue.Index, _ uint64) error {
			x = index
			return nil
		})
		return x
	}
	before := current()
	importProducts(t, s, `{"id":"p7","title":"new"}`, productfile.Options{})
	if title, _ := current().Title("p7"); title != "new" || current() != before {
		t.Errorf("got title %.10q; the same index: %t", title, current() == before)
	}
}

// A recommender reads the index whenever a post is published. That loads it again after a restore.
func TestChangeDoesNotBlockAQueuedPostThatLoadsTheIndex(t *testing.T) {
	s := openSales(t)
	queue := func(row string, stored func(Appended)) func() (Appended, error) {
		file := strings.NewReader("customer,at,item,units\n" + row)
		return s.QueueAppend(t.Context(), file, Source{}, "", stored)
	}
	must(t, errorOf(queue("a,2,20,5\n", func(Appended) {}))) // starts the journal
	wait := queue("a,3,30,5\n", func(Appended) { wantProducts(t, s, ",,") })
	importProducts(t, s, "id,title\n10,A\n", productfile.Options{})
	must(t, errorOf(wait))
	wantProducts(t, s, "A,,")
}

// onRead calls a function whenever it is read, and is empty.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestChangeKeepsTheItemsThatArePostedMeanwhile(t *testing.T) {
	dir := t.TempDir()
	s := openTestStore(t, dir)
	importPurchases(t, s, purchaseSchema(true), "a,1,10,5\n")
	post := onRead(func() {
		row := strings.NewReader("customer,at,item,units\na,2,new,5\n")
		must(t, errorOf(s.QueueAppend(t.Context(), row, Source{}, "", func(Appended) {})))
	})
	file := io.MultiReader(strings.NewReader("id,title\n10,A\n"), post)
	_, err := s.Catalogue().Import(t.Context(), file, productfile.Options{})
	must(t, err)
	before := s.Schema().LabelColumn().Categories
	must(t, s.Close())
	after := openTestStore(t, dir).Schema().LabelColumn().Categories
	if got := fmt.Sprint(before, after); got != "[10 20 new] [10 20 new]" {
		t.Errorf("the items before and after a restart are %s", got)
	}
}

func TestStockDoesNotBringBackAnUnpublishedProduct(t *testing.T) {
	s := openSales(t)
	for _, step := range [][2]string{
		{"id,title,stock,status\n10,A,1,draft\n20,B,0,active\n30,C,1,active\n", "A-,B-,C"},
		{"id,stock\n10,5\n", "A-,B-,C"},
		{"id,published\n10,true\n20,true\n30,false\n", "A,B-,C-"},
	} {
		importProducts(t, s, step[0], productfile.Options{})
		wantProducts(t, s, step[1])
	}
}

func TestTheListAndImportsDoNotUndoEachOther(t *testing.T) {
	s := openSales(t)
	importProducts(t, s, "id,title\n30,C\n", productfile.Options{})
	importProducts(t, s, "id,title,stock\n10,A,1\n20,B,0\n", productfile.Options{Replace: true})
	type names = []unavailable.Name
	for _, step := range []struct {
		change     unavailable.Change
		list, want string
	}{
		{unavailable.Change{Set: names{"10"}}, "[10]", "A-,B-,-"},
		{unavailable.Change{Set: names{}}, "[]", "A,B-,-"},
		{unavailable.Change{Add: names{"10", "20", "30"}}, "[10 20 30]", "A-,B-,-"},
		{unavailable.Change{Remove: names{"20", "30"}}, "[10]", "A-,B-,-"},
	} {
		list, err := s.Catalogue().ChangeUnavailable(t.Context(), step.change)
		wantProducts(t, s, step.want)
		if err != nil || fmt.Sprint(list.Items) != step.list {
			t.Errorf("%v: got %v, %v; want %s", step.change, list, err, step.list)
		}
	}
	importProducts(t, s, "id,stock\n10,5\n20,5\n", productfile.Options{})
	wantProducts(t, s, "A-,B,-")
	_, err := s.Catalogue().Clear(t.Context())
	must(t, err)
	wantProducts(t, s, "-,,")
}

func TestListsOfVersion6OpenWhole(t *testing.T) {
	s := openSales(t)
	tx, err := s.table.Edit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	old := unavailable.List{Items: []string{"10", "20.0", "gone"}}
	if err := errors.Join(tx.PutJSON(table.UnavailableValue, old), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	wantProducts(t, s, "-,-,")
	importProducts(t, s, "id,title\n10,A\n", productfile.Options{Replace: true})
	wantProducts(t, s, "A-,-,")
	change := unavailable.Change{Remove: []unavailable.Name{"20"}}
	list, err := s.Catalogue().ChangeUnavailable(t.Context(), change)
	if err != nil || strings.Join(list.Items, " ") != "10 gone" {
		t.Errorf("got %v, %v", list, err)
	}
}

func TestBackupsKeepTheCatalogue(t *testing.T) {
	from := openSales(t)
	to := openTestStore(t, t.TempDir())
	importProducts(t, from, "id,title,stock\n10,A,0\n20,B,1\n", productfile.Options{})
	wantProducts(t, to, ",,")
	lock, unlock := nodetest.LockPair(t)
	file := bytes.NewReader(backup(t, from, lock))
	if _, err := to.Restore(t.Context(), file, unlock, file.Size(), nil); err != nil {
		t.Fatal(err)
	}
	wantProducts(t, to, "A-,B,")
	if _, err := to.Delete(to.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	wantProducts(t, to, "A-,B,")
}
