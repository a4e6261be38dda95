package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/model/data"
)

// Random baskets, corrections and restarts give the rows of a list that is changed likewise.
func TestOutcomesAgainstAList(t *testing.T) {
	schema := (&data.Purchases{Items: make([]string, 5)}).Schema(1)
	schema.LabelColumn().Categories = nil
	s := openTestStore(t, t.TempDir())
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	rng, baskets := rand.New(rand.NewPCG(1, 2)), map[int][]float64{}
	for step := range 60 {
		customer, replace := 1+rng.IntN(6), rng.IntN(3) == 0
		o, want := Outcome{ID: fmt.Sprint(customer), Basket: true}, baskets[customer]
		if replace {
			want = nil
		}
		for range 1 + rng.IntN(3) {
			item := float64(1 + rng.IntN(5))
			// later items have another time, which must not be stored
			at := float64(min(len(baskets[customer]), 1))
			o.Rows = append(o.Rows, data.Row{float64(customer), at, item, 0})
			if !slices.Contains(want, item) {
				want = append(want, item)
			}
		}
		_, err := s.AddOutcomes([]Outcome{o}, replace, time.Unix(0, 0))
		known := !replace && len(want) == len(baskets[customer])
		if errors.Is(err, ErrAnswered) != known || !known && err != nil {
			t.Fatalf("step %d: %v, known: %v", step, err, known)
		}
		if baskets[customer] = want; step%10 == 9 {
			s = reopen(t, s)
		}
		rows, err := s.Rows(Train)
		got := map[int][]float64{}
		for _, r := range rows {
			got[int(r[0])] = append(got[int(r[0])], r[2]+100*r[1])
		}
		n, _ := s.Count(Train)
		if err != nil || n != len(rows) || fmt.Sprint(got) != fmt.Sprint(baskets) {
			t.Fatalf("step %d: %d rows %v, error %v; want %v", step, n, got, err, baskets)
		}
	}
}

// Backups and scrubs read in pieces, between which a basket may shrink.
func TestBasketShrinksBetweenTwoPieces(t *testing.T) {
	schema := (&data.Purchases{Items: make([]string, 5)}).Schema(1)
	schema.LabelColumn().Categories = nil
	s := openTestStore(t, t.TempDir())
	basket := []Outcome{{"a", []data.Row{{1, 0, 1, 0}, {1, 0, 2, 0}}, true}}
	err := s.SetSchema(schema)
	_, added := s.AddOutcomes(basket, false, time.Time{})
	before := s.copies()[0]
	basket[0].Rows = basket[0].Rows[1:]
	taken, replaced := s.AddOutcomes(basket, true, time.Time{})
	if err := errors.Join(err, added, replaced); err != nil || taken.Corrected != 2 {
		t.Fatal(taken, err)
	}
	var bad damagedRows
	if _, err := s.scrubRows(before, 1, &bad); err != nil || bad.count > 0 {
		t.Errorf("damage %v, error %v", bad, err)
	}
	_, _, err = s.readPiece(before, 1)
	if !strings.Contains(fmt.Sprint(err), "start the backup again") {
		t.Errorf("a backup goes on: %v", err)
	}
	rows, answers, err := s.readPiece(s.copies()[0], 1)
	if err != nil || len(rows) != 1 || len(answers) != 1 {
		t.Errorf("the next backup has %d rows and %d answers, error %v", len(rows), len(answers), err)
	}
}
