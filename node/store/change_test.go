package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// commitEdit runs f in a change, and commits it.
func commitEdit(t testing.TB, s *Store, f func(tx *change) error) error {
	t.Helper()
	tx, err := s.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// editBlocks reads each block and stores it by store after edit.
func editBlocks(tx *change, edit func(*Batch), store func(*Batch) error) error {
	var rows Batch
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
func dropRows(tx *change, match func(schemas.Row, *Meta) bool) error {
	return editBlocks(tx, func(b *Batch) {
		b.deleteFunc(func(i int) bool { return match(b.Row(i), &b.Meta[i]) })
	}, tx.Rewrite)
}

// appendRows adds n rows of the toy schema to an open import. Their incomes count from first.
func appendRows(tx *change, name string, first, n int) error {
	to, err := tx.OpenImport(name, DefaultShares())
	for i := first; i < first+n && err == nil; i++ {
		_, err = to.Add(schemas.Row{1, float64(i), 0, 1, 1},
			Meta{Part: Parts()[i%3], Arrived: int64(i) + 1})
	}
	return err
}

// listed is a row of the toy schema in a list that stands for a store.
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
			t.Errorf("%d %s rows, counted as %d and %d", counts[part], part, sn.Count(part), inBlocks)
		}
	}
	return list
}

// listModel is what a store should hold after random changes.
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

// step does one random thing to a change and to the model.
func (m *listModel) step(tx *change, rng *rand.Rand) error {
	from, every := rng.IntN(m.next+1), 1+rng.IntN(3)
	hit := func(income float64) bool {
		n := int(income) - from
		return n >= 0 && n < 1500 && n%every == 0
	}
	edit := func(f func(age *float64, m *Meta), store func(*Batch) error) error {
		m.each(func(r *listed) {
			if hit(r.income) {
				f(&r.age, &r.meta)
			}
		})
		return editBlocks(tx, func(b *Batch) {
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
			m.imports[k] = slices.DeleteFunc(m.imports[k], func(r listed) bool { return hit(r.income) })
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

// Random appends, rewrites, marks and values, with aborts, restarts and restores between them, give
// the rows of a list that is changed likewise. A snapshot keeps its rows or says that it has ended.
func TestChangesAgainstAList(t *testing.T) {
	tier.Long.Require(t)
	const seed = 3
	s, rng := toyStore(t, t.TempDir(), 0), rand.New(rand.NewPCG(seed, 0))
	lock, unlock := nodetest.LockPair(t)
	must(t, commitEdit(t, s, func(tx *change) error {
		return errors.Join(appendRows(tx, "0", 0, 0), appendRows(tx, "1", 0, 0))
	}))
	m, errAborted, survived := &listModel{values: map[string][]byte{}}, errors.New("aborted"), 0
	for step := range 60 {
		before, next := s.Snapshot(), m.clone()
		err := commitEdit(t, s, func(tx *change) error {
			for range 1 + rng.IntN(3) {
				must(t, next.step(tx, rng))
			}
			return onlyIf(step%7 == 6, errAborted)
		})
		must(t, errors.Join(onlyIf(step%7 != 6, err), s.collect(1)))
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
		for _, name := range s.names("v") {
			values[name], err = s.Value(name)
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

// A rewrite of several transactions, with new rows, a value and a new key, happens whole or not at
// all. When it has happened, today's keys open nothing in an older copy of the file.
func TestRewriteSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	s := bulkyStore(t, dir, 5000)
	must(t, s.Close())
	outcomes := map[int]int{}
	atEachWrite(t, dir, s.box, func(s *Store) error {
		return commitEdit(t, s, func(tx *change) error {
			tx.Destroy()
			n := 0
			if err := dropRows(tx, func(schemas.Row, *Meta) bool { n++; return n%10 == 0 }); err != nil {
				return err
			}
			_, err := tx.NewImport("new", DefaultShares()).Add(make(schemas.Row, 129), Meta{Part: Train})
			return errors.Join(err, tx.PutValue("value", make([]byte, 1000)))
		})
	}, func(after *Store, done bool) {
		value, err := after.Value("value")
		must(t, err)
		rows, imports := 5000, 1
		if value != nil || done {
			rows, imports = 4501, 2
		}
		wantCount(t, after, Train, rows)
		wantNothing(t, after, imports)
		outcomes[rows]++
		if old, _ := after.keys.open(s.state.Load().key.String()); (old == nil) != (value != nil) {
			t.Errorf("with %d rows, the old key exists: %v", rows, old != nil)
		}
	})
	if outcomes[5000] < 6 || outcomes[4501] < 4 {
		t.Errorf("outcomes by rows: %v", outcomes)
	}
}

// Small commits make no more blocks than one import, and leave no garbage, even while a snapshot
// stays open.
func TestSmallAppendsDoNotPileUp(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	var old *Snapshot
	for i := range 50 {
		must(t, commitEdit(t, s, func(tx *change) error { return appendRows(tx, "http", 100*i, 100) }))
		if i == 2 {
			old = s.Snapshot()
		}
	}
	if blocks, blobs := len(s.state.Load().Blocks), countKeys(t, s, bucketBlobs); blocks != 5 ||
		blobs > blocks+2 {
		t.Errorf("5,000 rows are in %d blocks and %d blobs, want 5 and at most 7", blocks, blobs)
	}
	if n := len(listOf(t, old)); n != 300 {
		t.Errorf("the snapshot has %d rows, want 300", n)
	}
}

// Destroying or hiding rows ends snapshots and tells who has copied from one. Hiding writes no
// rows.
func TestSnapshotEndsWithErasure(t *testing.T) {
	s := toyStore(t, t.TempDir(), 10)
	mark := func(hidden uint8) error {
		return commitEdit(t, s, func(tx *change) error {
			return editBlocks(tx, func(b *Batch) { b.Meta[3].Hidden = hidden }, tx.Hide)
		})
	}
	ends := func(how func() error) {
		t.Helper()
		sn, closed, reported := s.Snapshot(), s.Snapshot(), make(chan struct{})
		defer sn.Close()
		closed.AfterErase(func() { close(reported) })
		closed.Close()
		must(t, how())
		if err := sn.Read(0, &Batch{}); !errors.Is(err, ErrErased) || closed.Err() != ErrErased {
			t.Fatalf("%v, and %v after Close", err, closed.Err())
		}
		<-reported
	}
	body := s.state.Load().Blocks[0].body
	ends(func() error { return mark(1) })
	wantCount(t, s, Train, 9)
	if s.state.Load().Blocks[0].body != body || s.List()[0].Rows != 9 {
		t.Errorf("hiding has rewritten the block, or the list is %+v", s.List())
	}
	must(t, mark(0))
	wantCount(t, s, Train, 10)
	ends(func() error { _, err := s.Delete(s.List()[0].ID); return err })
}

// Rows that were stored before a schema gained a key and an owner lack them, also after a rewrite
// and a restore.
func TestOlderBlocksAreWidened(t *testing.T) {
	s := toyStore(t, t.TempDir(), 2)
	grown := nodetest.Schema(t)
	grown.Columns = append(grown.Columns, schemas.Column{Name: "order", Kind: schemas.Key, Key: true},
		schemas.Column{Name: "customer", Kind: schemas.ID, Hashed: true, Owner: true, Min: 1, Max: 1e15})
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
	must(t, commitEdit(t, s, func(tx *change) error {
		return editBlocks(tx, func(*Batch) {}, tx.Rewrite)
	}))
	check(s)
}

// Each row of feedback has its own time. A prediction whose row has gone is no longer answered, and
// the others still are, whether few rows go or many.
func TestAnswersFollowTheirRows(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	answer := func(at int64, from, to int) (added int) {
		var outcomes []Outcome
		for i := from; i < to; i++ {
			outcomes = append(outcomes, Outcome{ID: fmt.Sprint(i), Rows: []schemas.Row{{1, 1, 0, 1, 1}}})
		}
		taken, err := s.AddOutcomes(outcomes, false, time.Unix(at, 0))
		must(t, onlyIf(!errors.Is(err, ErrAnswered), err))
		return len(slices.Concat(taken.Added...))
	}
	answer(1, 0, 3)
	answer(2, 3, 3+2*maxDroppedHints)
	all := 3 + 2*maxDroppedHints + answer(3, 5000, 5005)
	for at, gone := range map[int64]int{1: 3, 2: 2 * maxDroppedHints} {
		must(t, commitEdit(t, s, func(tx *change) error {
			return dropRows(tx, func(_ schemas.Row, m *Meta) bool { return m.Arrived == at })
		}))
		if n := countKeys(t, s, bucketFeedback); n != all-gone {
			t.Errorf("%d predictions are listed, want %d", n, all-gone)
		}
		s = reopen(t, s)
		if added := answer(9, 0, 3+2*maxDroppedHints) + answer(9, 5000, 5005); added != gone {
			t.Errorf("%d predictions took an outcome again, want %d", added, gone)
		}
	}
}

// A scan allocates for each block, and not for each row.
func TestScanDoesNotAllocateByRow(t *testing.T) {
	sn := toyStore(t, t.TempDir(), 4*MaxBlockRows).Snapshot()
	defer sn.Close()
	var rows Batch
	if n := testing.AllocsPerRun(5, func() { must(t, sn.Read(2, &rows)) }); n > 40 {
		t.Errorf("%v allocations for a block of %d rows", n, rows.Len())
	}
}

// Every number comes back with its bits, whichever form its column takes.
func TestColumnsKeepEveryBit(t *testing.T) {
	edges := []float64{0, math.Copysign(0, -1), 1, 254, 255, 256, 65534, 65535, 65536, -1, 0.5, 0.1,
		1 << 24, 1<<24 + 1, 1e15, math.MaxFloat32, 1e39, 5e-324, math.NaN(), -math.NaN(), math.Inf(1)}
	var out Batch
	for _, x := range edges {
		for _, y := range edges {
			in := Batch{width: 2}
			in.add(schemas.Row{x, 3}, Meta{Part: Held, Arrived: -62135596800, FirstSeen: 1<<32 + 1})
			in.add(schemas.Row{y, x}, Meta{Part: Train, feedbackKey: FeedbackKey{2}})
			must(t, out.decode(in.encode(&Shape{}), 2, nil))
			if !slices.Equal(in.Meta, out.Meta) || !slices.EqualFunc(in.values, out.values,
				func(a, b float64) bool { return math.Float64bits(orMissing(a)) == math.Float64bits(b) }) {
				t.Fatalf("%v became %v, %+v", in.values, out.values, out.Meta)
			}
		}
	}
}
