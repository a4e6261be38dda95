package store

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// answerMany stores outcomes for the toy schema, numbered by their amounts.
func answerMany(t *testing.T, s *Store, from, to int, label float64, replace bool) {
	t.Helper()
	var all []Outcome
	for i := from; i < to; i++ {
		all = append(all,
			Outcome{ID: fmt.Sprint("p/", i), Rows: []schemas.Row{{1, float64(i), 0, 1, label}}})
	}
	_, err := s.AddOutcomes(all, replace, time.Now())
	must(t, err)
}

// partsBy returns the split of each row, keyed by the row's values at the given positions.
func partsBy(t *testing.T, s *Store, places ...int) map[string]Part {
	sn, parts := s.Snapshot(), map[string]Part{}
	defer sn.Close()
	must(t, sn.Scan(func(row schemas.Row, m *Meta) error {
		name := ""
		for _, at := range places {
			name += fmt.Sprint(row[at], " ")
		}
		parts[name] = m.Part
		return nil
	}))
	return parts
}

func wantShares(t *testing.T, s *Store, want Shares) {
	t.Helper()
	got := s.db().State().Feedback().Public()
	for _, c := range [][2]int{{got.Train, want.Train}, {got.Validation, want.Validation},
		{got.Held, want.Held}} {
		if off := 100*c[0]/got.Rows - c[1]; off < -4 || off > 4 || c[1] == 0 && c[0] > 0 {
			t.Errorf("feedback has %d/%d/%d rows, want shares %v", got.Train, got.Validation,
				got.Held, want)
			return
		}
	}
}

func TestFeedbackHasTheUsualShares(t *testing.T) {
	for _, c := range []struct {
		imports []Shares
		want    Shares
	}{
		{nil, DefaultShares()},
		{[]Shares{{Train: 100}, {Validation: 100}}, DefaultShares()},
		{[]Shares{shares(60, 25, 15), shares(60, 25, 15), shares(50, 50, 0), {Train: 100}},
			shares(60, 25, 15)},
		{[]Shares{shares(80, 20, 0), shares(50, 50, 0)}, shares(50, 50, 0)},
	} {
		s := toyStore(t, t.TempDir(), 0)
		for i, shares := range c.imports {
			_, err := s.Import(t.Context(), strings.NewReader(nodetest.CSV(i+1)),
				Source{Shares: shares})
			must(t, err)
		}
		answerMany(t, s, 0, 500, 1, false)
		for _, i := range s.List()[:len(c.imports)] {
			_, err := s.Delete(i.ID)
			must(t, err)
		}
		answerMany(t, s, 500, 1000, 1, false)
		wantShares(t, s, c.want)
		// even with held-out rows, no row affects whether another is read
		rows, err := s.PrivateRows(s.Schema())
		if got := s.List()[0]; err != nil || len(rows) != got.Train+got.Validation {
			t.Errorf("a private job reads %d rows of %+v, error %v", len(rows), got, err)
		}
	}
}

// Older versions put all feedback into the training split, and those rows stay there. All other
// rows keep their split across corrections, changes of the split shares, a restart and a restore.
func TestFeedbackKeepsItsPart(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	tx, err := s.table.Edit(t.Context())
	must(t, err)
	old := tx.NewImport(FeedbackID, Shares{Train: 100})
	old.Import.Feedback = true
	for i := range 30 {
		key := engine.FeedbackKeyOf(fmt.Sprint("p/", i))
		_, err = old.AddFeedback(schemas.Row{1, float64(i), 0, 1, 1}, Meta{Part: Train}, key)
		must(t, err)
	}
	must(t, tx.Commit())
	answerMany(t, s, 30, 1000, 1, false)
	wantShares(t, s, DefaultShares())
	before := partsBy(t, s, 1)
	other, err := s.Import(t.Context(), strings.NewReader(nodetest.CSV(1)),
		Source{Shares: Shares{Train: 10, Validation: 90, Held: 0}})
	must(t, err)
	answerMany(t, s, 0, 1000, 0, true)
	_, err = s.Delete(other.Import.ID)
	must(t, err)
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	must(t, reopen(t, s).Backup(t.Context(), &backup, lock, nil))
	s = openTestStore(t, t.TempDir())
	_, err = s.Restore(t.Context(), &backup, unlock, 0, nil)
	must(t, err)
	if !maps.Equal(partsBy(t, s, 1), before) {
		t.Error("rows have changed their part")
	}
}

func purchases(t *testing.T, keyed bool) *Store {
	schema := (&samples.Purchases{Items: make([]string, 5)}).Schema(1)
	schema.LabelColumn().Categories = nil
	schema.Columns[0].Key, schema.LabelColumn().Key = keyed, keyed
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(schema))
	return s
}

// buy gives each of 40 customers a basket.
func buy(t *testing.T, s *Store, replace bool, items ...float64) {
	var all []Outcome
	for customer := range 40 {
		o := Outcome{ID: fmt.Sprint(customer), Basket: true}
		for _, item := range items {
			o.Rows = append(o.Rows, schemas.Row{float64(customer + 1), 0, item, 0})
		}
		all = append(all, o)
	}
	_, err := s.AddOutcomes(all, replace, time.Now())
	must(t, err)
}

func TestBasketWithoutAKeyStaysTogether(t *testing.T) {
	s := purchases(t, false)
	buy(t, s, false, 1, 2)
	buy(t, s, false, 3)
	parts, ofCustomer := partsBy(t, s, 0, 2), partsBy(t, s, 0)
	for row, part := range parts {
		if customer, _, _ := strings.Cut(row, " "); part != ofCustomer[customer+" "] {
			t.Errorf("row %s is in %s, apart from its basket", row, part)
		}
	}
	if n, _ := s.Count(Validation); n == 0 {
		t.Error("no basket validates")
	}
}

// An item gets the same split as it would in an export, and keeps that split if earlier items are
// removed.
func TestFeedbackIsSplitByItsKey(t *testing.T) {
	s, exported := purchases(t, true), purchases(t, true)
	buy(t, s, false, 1, 2)
	buy(t, s, true, 2)
	columns := s.Schema().Columns
	csv := fmt.Sprintf("%s,%s,%s\n", columns[0].Name, columns[1].Name, columns[2].Name)
	for customer := range 40 {
		csv += fmt.Sprintf("%d,0,2\n", customer+1)
	}
	_, err := exported.Import(t.Context(), strings.NewReader(csv), Source{})
	must(t, err)
	if got, want := partsBy(t, s, 0, 2), partsBy(t, exported, 0, 2); !maps.Equal(got, want) {
		t.Errorf("feedback is split %v, an export %v", got, want)
	}
}

func shares(train, validation, held int) Shares {
	return Shares{Train: train, Validation: validation, Held: held}
}
