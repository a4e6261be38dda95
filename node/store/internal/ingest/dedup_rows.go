package ingest

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"maps"
	"math"
	"math/bits"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/table"
)

// rowSource iterates over the rows of a file that are to be compared, with their row numbers.
type rowSource func(each func(n int, row schemas.Row) error) error

// rowMatcher pairs the rows of a file with stored rows that have the same values. A stored row may
// predate a column, so a missing value in a column that was added later matches any value. Exact
// matches are paired first.
type rowMatcher struct {
	tx     *table.Tx
	file   rowSource
	absent []string // the columns that the file lacks
	blocks []*engine.Block
	// `includes` reports whether a stored row should be compared with the file.
	includes table.Predicate
	// `skips` reports whether a column is ignored in the comparison. It may be nil. Columns that
	// the file lacks are always ignored.
	skips func(*schemas.Column) bool
	// `trusts` reports whether matches between the file and an earlier import are real duplicates,
	// rather than rows that are equal by coincidence.
	trusts func(overlap.Verdict) bool

	// verdicts holds the result of comparing the file with each import. The run method sets it.
	verdicts []overlap.Verdict
	// `copies` counts surplus duplicates among the stored rows. Such a row equals a row of the file
	// that is already paired with another stored row. rowMatcher.run sets this field.
	copies int

	// paired holds the rows that are already paired: index 0 for the file's rows, and index 1 for
	// stored rows. Only pairByKind sets it, because it compares the rows in several passes.
	paired [2]bitset
}

// bitset is a sparse set of integers, efficient if they are clustered.
type bitset map[uint64]uint64

func (m bitset) add(n uint64)      { m[n/64] |= 1 << (n % 64) }
func (m bitset) has(n uint64) bool { return m[n/64]>>(n%64)&1 != 0 }

func (m bitset) count() (n int) {
	for _, word := range m {
		n += bits.OnesCount64(word)
	}
	return n
}

func (m bitset) addAll(other bitset) {
	for k, word := range other {
		m[k] |= word
	}
}

// run pairs the file's rows with equal stored rows, and calls `do` for each pair. n is the row's
// number in the file. `stored` is the stored row's location, encoded as (block number << 16) +
// index in the block.
func (m *rowMatcher) run(ctx context.Context, do func(n, stored uint64) error) (err error) {
	added := m.addedColumns()
	chosen := make([]bool, len(m.tx.Base().Imports))
	var loose []overlap.Verdict
	if len(added) > 0 {
		loose, m.copies, err = m.compare(ctx, added, m.includes, chosen, m.trusts,
			func(_, _ uint64) error { return nil })
	}
	if err != nil {
		return err
	}
	if !slices.Contains(chosen, true) {
		var copies int
		m.verdicts, copies, err = m.compare(ctx, nil, m.includes, chosen, m.trusts, do)
		m.copies = max(m.copies, copies)
		return err
	}
	pairs, err := m.pairByKind(ctx, added, chosen, do)
	for i, n := range pairs {
		v := &m.verdicts[i]
		v.Equal = max(v.Equal, n)
		v.Overlaps = v.Overlaps || loose[i].Overlaps && 2*n >= loose[i].Equal
	}
	return err
}

// addedColumns returns the compared columns that were added after the table was created.
func (m *rowMatcher) addedColumns() (names []string) {
	all := addedColumns(m.tx)
	for i := range m.tx.Schema().Columns {
		if c := &m.tx.Schema().Columns[i]; isAmong(all, c) && m.compares(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (m *rowMatcher) compares(c *schemas.Column) bool {
	return !isAmong(m.absent, c) && (m.skips == nil || !m.skips(c))
}

// isAmong reports whether a column is one of the named columns, or is derived from a time column
// among them.
func isAmong(names []string, c *schemas.Column) bool {
	return slices.Contains(names, c.Name) || c.Part != "" && slices.Contains(names, c.Of)
}

// pairByKind pairs the file's rows with stored rows that may lack some columns, because those
// columns were added later. It first pairs exact matches. It then groups the remaining stored rows
// by the columns that they lack, and pairs each group while ignoring those columns. It returns the
// number of pairs for each import.
func (m *rowMatcher) pairByKind(
	ctx context.Context, added []string, chosen []bool, do func(n, stored uint64) error,
) (pairs []int, err error) {
	m.paired, pairs = [2]bitset{{}, {}}, make([]int, len(chosen))
	numbers, imports := m.importNumbers(), map[uint64]int{}
	for _, b := range m.blocks {
		imports[b.Place] = numbers[b.ImportID]
	}
	pair := func(n, stored uint64) error {
		m.paired[0].add(n)
		m.paired[1].add(stored)
		pairs[imports[stored>>16]]++
		return do(n, stored)
	}
	kinds := &rowKinds{shape: m.tx.Shape(), columns: added, seen: map[string]bool{}}
	m.verdicts, _, err = m.compare(ctx, nil, func(row schemas.Row, meta *engine.Meta) bool {
		counts := m.includes(row, meta)
		if counts {
			kinds.of(row)
		}
		return counts
	}, chosen, m.trusts, pair)
	for _, kind := range slices.SortedFunc(maps.Keys(kinds.seen), fewerNames) {
		if err == nil {
			_, _, err = m.compare(ctx, strings.Split(kind, "\n"),
				func(row schemas.Row, meta *engine.Meta) bool {
					return m.includes(row, meta) && kinds.of(row) == kind
				},
				chosen, func(overlap.Verdict) bool { return false }, pair)
		}
	}
	if err != nil {
		return nil, err
	}
	return pairs, nil
}

// compare makes one pass over the unpaired rows of the file and of the table, looking for equal
// rows. It ignores the columns listed in `without`.
//
// For each earlier import i, the `trusts` callback decides whether its matches with the file are
// real duplicates. If they are, compare sets chosen[i] to true. Finally, compare pairs the file's
// rows with the matching rows of all chosen imports.
func (m *rowMatcher) compare(
	ctx context.Context, without []string, counts table.Predicate, chosen []bool,
	trusts func(overlap.Verdict) bool, do func(n, stored uint64) error,
) (verdicts []overlap.Verdict, copies int, err error) {
	h := newRowHasher(m.tx.Schema(),
		func(c *schemas.Column) bool { return m.compares(c) && !slices.Contains(without, c.Name) })
	h.hashed = hashedColumnsOf(m.tx.Schema(), m.tx.Value)
	numbers, f := m.importNumbers(), overlap.New(m.tx.Dir(), len(chosen))
	defer f.Close()
	err = m.file(func(n int, row schemas.Row) error {
		if m.paired[0].has(uint64(n)) {
			return nil
		}
		return f.Add(overlap.File, h.hash(row), uint64(n))
	})
	if err == nil {
		err = m.tx.EachRow(ctx, m.blocks, func(b *engine.Block, rows *engine.Rows, i int) error {
			stored := b.Place<<16 | uint64(i)
			if m.paired[1].has(stored) || !counts(rows.Row(i), &rows.Meta[i]) {
				return nil
			}
			return f.Add(numbers[b.ImportID], h.hash(rows.Row(i)), stored)
		})
	}
	if err == nil {
		verdicts, err = f.Judge()
	}
	for i, v := range verdicts {
		chosen[i] = chosen[i] || trusts(v)
	}
	if err == nil && slices.Contains(chosen, true) {
		copies, err = f.Pairs(chosen, do)
	}
	return verdicts, copies, err
}

func (m *rowMatcher) importNumbers() map[string]int {
	numbers := map[string]int{}
	for i, r := range m.tx.Base().Imports {
		numbers[r.ID] = i
	}
	return numbers
}

// rowKinds groups stored rows by their missing columns. Rows that lack the same columns form one
// group, called a kind. Only the columns in the `columns` field are considered.
type rowKinds struct {
	shape   *engine.Shape
	columns []string
	seen    map[string]bool
}

// maxKinds limits the number of groups that rowKinds forms, because each group costs one pass over
// the rows. Stored rows that fit in none of these groups are paired only with exactly equal rows of
// the file.
const maxKinds = 16

// of returns a string that identifies the row's group (its kind). The string lists the columns that
// the row lacks, one per line. It is empty if the row lacks no column, or if the row would need a
// new group and there are already maxKinds groups.
func (k *rowKinds) of(row schemas.Row) (kind string) {
	for _, name := range k.columns {
		at := k.shape.Columns[name]
		if slices.EqualFunc(row[at[0]:][:at[1]], k.shape.Blank[at[0]:][:at[1]], sameValue) {
			kind += name + "\n"
		}
	}
	if kind == "" || !k.seen[kind] && len(k.seen) >= maxKinds {
		return ""
	}
	k.seen[kind] = true
	return kind
}

// rowHasher hashes the values of rows for comparison. The hashes use random seeds and are never
// stored. It is not safe for concurrent use.
type rowHasher struct {
	places []int // offsets of the hashed values in a row
	seeds  [2]maphash.Seed
	buffer []byte

	// hashed lists the text columns in which older rows may store only hashes of the text. The text
	// in these columns is converted to hashes first, so that new rows can match the older rows.
	hashed hashedColumns
	row    schemas.Row // scratch buffer
}

// newRowHasher returns a hasher for the columns that satisfy the predicate. It always excludes
// derived history columns (sequences of ids from earlier rows), because their values depend on
// other rows.
func newRowHasher(schema *schemas.Schema, counts func(*schemas.Column) bool) *rowHasher {
	h := &rowHasher{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
	at := 0
	for i := range schema.Columns {
		c := &schema.Columns[i]
		one := schemas.Schema{Columns: schema.Columns[i : i+1]}
		for range one.Values() {
			if (c.Kind != schemas.Sequence || c.Of == "") && counts(c) {
				h.places = append(h.places, at)
			}
			at++
		}
	}
	h.buffer = make([]byte, 8*len(h.places))
	return h
}

// omitKeptIDs makes the hasher compare entities only by their hashes. It returns a test for the rows
// that were stored before the table kept their ids.
func (h *rowHasher) omitKeptIDs(s *schemas.Schema) (lacksID func(schemas.Row) bool) {
	var ends []int
	for i := range s.Columns {
		if c := &s.Columns[i]; schemas.KeepsID(c) {
			from, to := s.Place(c.Name)
			h.places = slices.DeleteFunc(h.places, func(at int) bool { return from < at && at < to })
			ends = append(ends, to-1)
		}
	}
	return func(row schemas.Row) bool {
		return slices.ContainsFunc(ends, func(at int) bool { return math.IsNaN(row[at]) })
	}
}

func (h *rowHasher) hash(row schemas.Row) overlap.Hash {
	row = h.hashed.asHashes(row, &h.row)
	for i, at := range h.places {
		x := row[at]
		if math.IsNaN(x) {
			x = math.NaN()
		}
		binary.LittleEndian.PutUint64(h.buffer[8*i:], math.Float64bits(x+0)) // adding 0 turns -0 into 0
	}
	return overlap.Hash{maphash.Bytes(h.seeds[0], h.buffer), maphash.Bytes(h.seeds[1], h.buffer)}
}

func everyRow(schemas.Row, *engine.Meta) bool { return true }
