package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// Random baskets, corrections and restarts must give the same rows as a simple list to which the
// same changes are applied.
func TestOutcomesAgainstAList(t *testing.T) {
	schema := (&samples.Purchases{Items: make([]string, 5)}).Schema(1)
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
			// Later items have a different time, which must not be stored.
			at := float64(min(len(baskets[customer]), 1))
			o.Rows = append(o.Rows, schemas.Row{float64(customer), at, item, 0})
			if !slices.Contains(want, item) {
				want = append(want, item)
			}
		}
		_, err := s.AddOutcomes([]Outcome{o}, replace, time.Unix(0, 0))
		known := !replace && len(want) == len(baskets[customer])
		if errors.Is(err, ErrAnswered) != known || !known && err != nil {
			t.Fatalf("step %d: %v, known: %v", step, err, known)
		}
		baskets[customer] = want
		if step%10 == 9 {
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

// A backup reads the store in pieces, and a basket may shrink between two of them. The backup must
// contain the original basket.
func TestBasketShrinksBetweenTwoPieces(t *testing.T) {
	schema := (&samples.Purchases{Items: make([]string, 5)}).Schema(1)
	schema.LabelColumn().Categories = nil
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(schema))
	const feedbackBlock = 256 // rows per block
	var baskets []Outcome
	for i := range feedbackBlock {
		baskets = append(baskets, Outcome{ID: fmt.Sprint(i),
			Rows: []schemas.Row{{1, 0, 1, 0}, {1, 0, 2, 0}}, Basket: true})
	}
	_, err := s.AddOutcomes(baskets, false, time.Time{})
	must(t, err)
	want, last := contents(t, s), baskets[len(baskets)-1:]
	last[0].Rows = last[0].Rows[1:]
	lock, unlock := nodetest.LockPair(t)
	var out bytes.Buffer
	must(t, s.Backup(t.Context(), &out, lock, func(done, _ int64) {
		if done > feedbackBlock {
			return
		}
		if taken, err := s.AddOutcomes(last, true, time.Time{}); err != nil ||
			taken.Corrected != 2 {
			t.Fatal(taken, err)
		}
		must(t, s.db().CollectGarbage())
	}))
	if err := s.Scrub(t.Context()); err != nil || s.Damage() != "" {
		t.Errorf("damage %q, error %v", s.Damage(), err)
	}
	to := openTestStore(t, t.TempDir())
	if _, err = to.Restore(t.Context(), &out, unlock, 0, nil); err != nil ||
		contents(t, to) != want {
		t.Errorf("the backup has another state, error %v", err)
	}
	wantCount(t, s, Train, 399)
	wantCount(t, s, Validation, 2*feedbackBlock-1-399)
}
