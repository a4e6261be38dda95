package store

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

const (
	wordsHeader = "who,n,pay,y\n"
	annAndBob   = wordsHeader + "ann,1,Ann Lee,1\nann,2,gift,1\nann,3,cash,1\nbob,4,gift,1\n" +
		"bob,5,voucher,1\n"
)

// dashed returns a copy of words with each placeholder replaced by a dash.
func dashed(words []string) []string {
	words = slices.Clone(words)
	for i, word := range words {
		if schemas.IsPlaceholder(word) {
			words[i] = "-"
		}
	}
	return words
}

// wantWords checks the vocabulary of the column pay, and the columns n and pay of the rows. The
// schema must be a firstDraft with an owner.
func wantWords(t *testing.T, s *Store, want string) {
	t.Helper()
	sn := s.Snapshot()
	defer sn.Close()
	must(t, sn.Schema().Validate())
	words := dashed(sn.Schema().Columns[2].Categories)
	var rows []string
	must(t, sn.Scan(func(row schemas.Row, _ *Meta) error {
		if err := sn.Schema().Check(row); err != nil {
			return err
		}
		rows = append(rows, fmt.Sprint(row[1], "=", words[int(row[2])]))
		return nil
	}))
	slices.Sort(rows)
	if got := fmt.Sprint(words, rows); got != want {
		t.Errorf("the table has %s, want %s", got, want)
	}
}

func TestErasureTakesGrownWordsAlong(t *testing.T) {
	f := newForgetful(t)
	f.shop(firstDraft(t, withOwner...), annAndBob)
	lock, unlock := nodetest.LockPair(t)
	var saved bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &saved, lock))
	f.erase("ann")
	f.restart()
	const left = "[card cash - gift voucher] [4=gift 5=voucher]"
	wantWords(t, f.Main(), left)

	_, err := f.Drop("shop")
	f.ok(err)
	_, err = f.Restore(t.Context(), "", &saved, unlock)
	f.ok(err)
	wantWords(t, f.named("shop"), left)
}

// Blanking a word must not rewrite rows, because a repair may fall back to an older schema, and a
// full disk has no space for new blocks.
func TestBlankingRewritesNoRows(t *testing.T) {
	f := newForgetful(t)
	s, _ := f.shop(firstDraft(t, withOwner...), wordsHeader+"ann,1,Ann Lee,1\ncy,2,Cy Ng,1\n")
	f.shop(firstDraft(t, withOwner...), wordsHeader+"bob,3,gift,1\n")
	bobs := s.db().State().Blocks[1].Version()
	f.erase("cy")
	f.erase("ann")
	wantWords(t, s, "[card cash - - gift] [3=gift]")
	if s.db().State().Blocks[0].Version() != bobs {
		t.Error("another customer's block was rewritten")
	}
	for _, edits := range [][]string{withOwner, slices.Concat(withOwner, strict)} {
		f.ok(s.SetSchema(firstDraft(t, edits...)))
		wantWords(t, s, "[card cash - - gift] [3=gift]")
	}
}

func TestErasureKeepsTheWordsOfPeople(t *testing.T) {
	cases := map[string][]string{"declared": {`"cash"`, `"ANN LEE"`}, "strict": strict}
	for name, edits := range cases {
		t.Run(name, func(t *testing.T) {
			f := newForgetful(t)
			s, _ := f.shop(firstDraft(t, withOwner...), annAndBob)
			f.ok(s.SetSchema(firstDraft(t, slices.Concat(withOwner, edits)...)))
			f.erase("ann")
			wantWords(t, s, "[card cash Ann Lee gift voucher] [4=gift 5=voucher]")
		})
	}
}

func TestDeletionTakesGrownWordsAlong(t *testing.T) {
	f := newForgetful(t)
	schema := firstDraft(t, append(withOwner, `"cash"]`, `"cash"],"key":true`)...)
	s, first := f.shop(schema, wordsHeader+"ann,1,Ann Lee,1\nann,2,tab,1\n")
	f.shop(schema, wordsHeader+"bob,3,gift,1\n")
	_, err := s.Delete(first.Import.ID)
	f.ok(err)
	wantWords(t, s, "[card cash - - gift] [3=gift]")
	f.shop(schema, wordsHeader+"bob,4,gift,1\nbob,5,tab,1\n") // a blanked position is never reused
	wantWords(t, s, "[card cash - - gift tab] [4=gift 5=tab]")
	if shared, err := s.SchemaToShare(); err != nil ||
		slices.ContainsFunc(shared.Columns[2].Categories, schemas.IsPlaceholder) {
		t.Errorf("to share: %+v, %v", shared, err)
	}
}

func TestExpiryTakesGrownWordsAlong(t *testing.T) {
	f := newForgetful(t)
	s, _ := f.shop(firstDraft(t, withOwner...), annAndBob)
	f.now = f.now.Add(3 * oneDay)
	f.shop(firstDraft(t, withOwner...), wordsHeader+"cy,6,voucher,1\n")
	now := func() time.Time { return f.now }
	f.ok(f.SetKeep(Keep{All: oneDay, Now: now, Machine: now}))
	_, err := f.Expire(t.Context(), Sweep{Confirm: true})
	f.ok(err)
	wantWords(t, s, "[card cash - - voucher] [6=voucher]")
}

func TestWordsStayBesideADamagedBlock(t *testing.T) {
	f := newForgetful(t)
	s, _ := f.shop(firstDraft(t, withOwner...), annAndBob)
	_, second := f.shop(firstDraft(t, withOwner...), wordsHeader+"cy,6,card,1\n")
	flipBlock(t, s, 0)
	_, err := f.Main().Delete(second.Import.ID)
	f.ok(err)
	if words := f.Main().Schema().Columns[2].Categories; len(words) != 5 {
		t.Errorf("the table has %q", words)
	}
}

// The incoming rows add no new word, and were encoded with the vocabulary from before the erasure.
func TestRowsUnderWayKeepABlankedWord(t *testing.T) {
	const want = "[card cash - gift voucher Ann Lee] [4=gift 5=voucher 6=Ann Lee]"
	bothWays(t, func(t *testing.T, send func(*Store, io.Reader) (string, error)) {
		f := newForgetful(t)
		s, _ := f.shop(firstDraft(t, withOwner...), annAndBob)
		_, err := send(s, io.MultiReader(strings.NewReader(wordsHeader+"cy,6,Ann Lee,1\n"),
			atEnd(func() { f.erase("ann") })))
		f.ok(err)
		wantWords(t, s, want)
	})
	t.Run("feedback", func(t *testing.T) {
		f := newForgetful(t)
		s, _ := f.shop(firstDraft(t, withOwner...), annAndBob)
		g := growth.New(s.Schema())
		f.erase("ann")
		_, err := s.GrowByOutcomes(g, []Outcome{{ID: "p", Rows: []schemas.Row{{7, 6, 2, 1}}}},
			false, f.now)
		f.ok(err)
		wantWords(t, s, want)
	})
}

func TestHistoriesKeepTheirIDs(t *testing.T) {
	f := newForgetful(t)
	schema := nodetest.ParseSchema(t, `{"name":"shop","unit":"row","label":"y","grow":true,`+
		`"columns":[{"name":"who","kind":"id",`+hashedOwner+`},`+
		`{"name":"y","kind":"id","min":1,"max":2,"categories":["a","b"]},`+
		`{"name":"past","kind":"sequence","length":1,"max":2,"of":"y","by":"who"}]}`)
	s, _ := f.shop(schema, "who,y\nann,mine\nbob,c\nbob,a\n")
	_, err := s.Append(t.Context(), io.MultiReader(strings.NewReader("who,y\ncy,mine\ncy,d\n"),
		atEnd(func() { f.erase("ann") })), Source{Part: Train}, "")
	f.ok(err)
	f.ok(s.Schema().Validate())
	got := fmt.Sprint(dashed(s.Schema().Columns[1].Categories), s.Schema().Columns[2].Max)
	sn := s.Snapshot()
	defer sn.Close()
	f.ok(sn.Scan(func(row schemas.Row, _ *Meta) error {
		got += fmt.Sprint(row[1:])
		return nil
	}))
	if want := "[a b - c mine d] 6[4 0][1 0][5 0][6 5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
