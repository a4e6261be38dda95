package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// commitEdit runs f in a transaction and commits it.
func commitEdit(t testing.TB, s *Store, f func(tx *table.Tx) error) error {
	t.Helper()
	tx, err := s.table.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// editBlocks reads each block, and passes its rows to edit and then to store.
func editBlocks(tx *table.Tx, edit func(*engine.Rows), store func(*engine.Rows) error) error {
	var rows engine.Rows
	for _, b := range tx.Blocks() {
		if err := tx.Read(b.Place, &rows); err != nil {
			return err
		}
		edit(&rows)
		if err := store(&rows); err != nil {
			return err
		}
	}
	return nil
}

// dropRows drops the rows that match.
func dropRows(tx *table.Tx, match func(schemas.Row, *Meta) bool) error {
	return editBlocks(tx, func(b *engine.Rows) {
		b.DeleteFunc(func(i int) bool { return match(b.Row(i), &b.Meta[i]) })
	}, tx.Rewrite)
}

// appendRows adds n rows of the toy schema to an open import. Their incomes count up from first.
func appendRows(tx *table.Tx, name string, first, n int) error {
	to, err := tx.OpenImport(name, DefaultShares())
	for i := first; i < first+n && err == nil; i++ {
		_, err = to.Add(schemas.Row{1, float64(i), 0, 1, 1},
			Meta{Part: Parts()[i%3], Arrived: int64(i) + 1})
	}
	return err
}

// listed is a row of the toy schema in listModel.
type listed struct {
	income, age float64
	meta        Meta
}

func listOf(t *testing.T, sn *Snapshot) (list []listed) {
	t.Helper()
	counts := map[Part]int{}
	must(t, sn.Scan(func(row schemas.Row, m *Meta) error {
		list = append(list, listed{row[1], row[0], *m})
		counts[m.Part]++
		return nil
	}))
	for _, part := range Parts() {
		inBlocks := 0
		for i := range sn.Blocks() {
			inBlocks += sn.CountIn(i, part)
		}
		if sn.Count(part) != counts[part] || inBlocks != counts[part] {
			t.Errorf("%d %s rows, counted as %d and %d", counts[part], part, sn.Count(part),
				inBlocks)
		}
	}
	return list
}

// listModel is a reference model of what a store should hold after random changes.
type listModel struct {
	imports [2][]listed
	values  map[string][]byte
	next    int
}

func (m *listModel) visible() []listed {
	return slices.DeleteFunc(slices.Concat(m.imports[:]...),
		func(r listed) bool { return r.meta.Hidden != 0 })
}

func (m *listModel) clone() *listModel {
	return &listModel{[2][]listed{slices.Clone(m.imports[0]), slices.Clone(m.imports[1])},
		maps.Clone(m.values), m.next}
}

func (m *listModel) each(f func(*listed)) {
	for _, rows := range m.imports {
		for i := range rows {
			f(&rows[i])
		}
	}
}

// step applies one random operation to both a transaction and the reference model.
func (m *listModel) step(tx *table.Tx, rng *rand.Rand) error {
	from, every := rng.IntN(m.next+1), 1+rng.IntN(3)
	hit := func(income float64) bool {
		n := int(income) - from
		return n >= 0 && n < 1500 && n%every == 0
	}
	edit := func(f func(age *float64, m *Meta), store func(*engine.Rows) error) error {
		m.each(func(r *listed) {
			if hit(r.income) {
				f(&r.age, &r.meta)
			}
		})
		return editBlocks(tx, func(b *engine.Rows) {
			for i := range b.Meta {
				if hit(b.Row(i)[1]) {
					f(&b.Row(i)[0], &b.Meta[i])
				}
			}
		}, store)
	}
	switch x := rng.IntN(3); rng.IntN(6) {
	case 0:
		for k := range m.imports {
			m.imports[k] = slices.DeleteFunc(m.imports[k],
				func(r listed) bool { return hit(r.income) })
		}
		if x == 0 {
			tx.Destroy()
		}
		return dropRows(tx, func(row schemas.Row, _ *Meta) bool { return hit(row[1]) })
	case 1:
		return edit(func(age *float64, m *Meta) { *age, m.Arrived = float64(x)/3, 7 }, tx.Rewrite)
	case 2:
		return edit(func(_ *float64, m *Meta) { m.Hidden = uint8(x) }, tx.Hide)
	case 3:
		name := fmt.Sprint("v", x)
		m.values[name] = bytes.Repeat([]byte{byte(from)}, 100*rng.IntN(3))
		if every == 1 {
			delete(m.values, name)
			tx.RemoveValue(name)
			return nil
		}
		return tx.PutValue(name, m.values[name])
	}
	k, n := rng.IntN(2), []int{1, 100, 1300}[rng.IntN(3)]
	for i := m.next; i < m.next+n; i++ {
		m.imports[k] = append(m.imports[k], listed{float64(i), 1,
			Meta{Part: Parts()[i%3], Arrived: int64(i) + 1, FirstSeen: int64(i) + 1}})
	}
	m.next += n
	return appendRows(tx, fmt.Sprint(k), m.next-n, n)
}

// Random appends, rewrites, marks and values, with aborts, restarts and restores between them, must
// give the same rows as the reference model. A snapshot either keeps its rows or reports that it
// has been invalidated.
func TestChangesAgainstAList(t *testing.T) {
	tier.Long.Require(t)
	const seed = 3
	s, rng := toyStore(t, t.TempDir(), 0), rand.New(rand.NewPCG(seed, 0))
	lock, unlock := nodetest.LockPair(t)
	must(t, commitEdit(t, s, func(tx *table.Tx) error {
		return errors.Join(appendRows(tx, "0", 0, 0), appendRows(tx, "1", 0, 0))
	}))
	m, errAborted, survived := &listModel{values: map[string][]byte{}}, errors.New("aborted"), 0
	for step := range 60 {
		before, next := s.Snapshot(), m.clone()
		err := commitEdit(t, s, func(tx *table.Tx) error {
			for range 1 + rng.IntN(3) {
				must(t, next.step(tx, rng))
			}
			return onlyIf(step%7 == 6, errAborted)
		})
		must(t, errors.Join(onlyIf(step%7 != 6, err), s.db().CollectGarbage()))
		if before.Err() == nil {
			survived++
			if !slices.Equal(listOf(t, before), m.visible()) {
				t.Fatalf("seed %d, step %d: a snapshot has changed", seed, step)
			}
		}
		before.Close()
		if err == nil {
			m = next
		}
		switch step % 10 {
		case 4:
			s = reopen(t, s)
		case 9:
			b := backup(t, s, lock)
			s = openTestStore(t, t.TempDir())
			_, err := s.Restore(t.Context(), bytes.NewReader(b), unlock, 0, nil)
			must(t, err)
		}
		now, values := s.Snapshot(), map[string][]byte{}
		for _, name := range s.db().State().ValueNames("v") {
			values[name], err = s.db().Value(name)
			must(t, err)
		}
		if !slices.Equal(listOf(t, now), m.visible()) ||
			!maps.EqualFunc(values, m.values, bytes.Equal) {
			t.Fatalf("seed %d, step %d: the store differs from the list", seed, step)
		}
		now.Close()
		wantNothing(t, s, 2)
	}
	if survived < 20 || survived == 60 {
		t.Errorf("%d of 60 snapshots went on", survived)
	}
}

// Rows that were stored before a schema gained key and owner columns have no values for them, even
// after a rewrite and a restore.
func TestOlderBlocksAreWidened(t *testing.T) {
	s := toyStore(t, t.TempDir(), 2)
	grown := nodetest.Schema(t)
	grown.Columns = append(grown.Columns, schemas.Column{Name: "order", Kind: schemas.Key,
		Key: true},
		schemas.Column{Name: "customer", Kind: schemas.ID, Hashed: true, Owner: true, Min: 1,
			Max: 1e15})
	must(t, s.SetSchema(grown))
	lock, unlock := nodetest.LockPair(t)
	restored := openTestStore(t, t.TempDir())
	_, err := restored.Restore(t.Context(), bytes.NewReader(backup(t, s, lock)), unlock, 0, nil)
	must(t, err)
	check := func(s *Store) {
		rows, err := s.Rows(Train)
		older, err2 := s.RowsAs(nodetest.Schema(t), Train)
		if got, want := fmt.Sprint(rows, older, err, err2), "[[0 0.5 0 1 1 NaN NaN NaN] "+
			"[1 7.5 1 0 1 NaN NaN NaN]] [[0 0.5 0 1 1] [1 7.5 1 0 1]] <nil> <nil>"; got != want {
			t.Errorf("rows are %s, want %s", got, want)
		}
	}
	check(restored)
	s = reopen(t, s)
	check(s)
	must(t, commitEdit(t, s, func(tx *table.Tx) error {
		return editBlocks(tx, func(*engine.Rows) {}, tx.Rewrite)
	}))
	check(s)
}
