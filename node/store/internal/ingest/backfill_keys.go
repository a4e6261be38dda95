package ingest

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// backfillKeys assigns keys to rows that were stored before the table had a key column. Each such
// row gets the key of an incoming row with equal values. If several stored rows match the same
// incoming row, only one of them gets the key. `copies` counts the matching rows that did not get
// it. `absent` lists the columns that the imported file lacks.
func (u *upsert) backfillKeys(ctx context.Context, absent []string) (copies int, err error) {
	var blocks []*engine.Block
	feedback := u.tx.Base().Feedback()
	for _, b := range u.tx.Base().InOrder() {
		if b.Place <= u.index.Keyless || feedback != nil && b.ImportID == feedback.ID {
			blocks = append(blocks, b)
		}
	}
	if len(blocks) == 0 || u.newRows() == 0 {
		return 0, nil
	}
	lacks, kinds := missingIdentifiers(u.tx.Schema()), map[string]bool{}
	err = u.tx.EachRow(ctx, blocks, func(_ *engine.Block, rows *engine.Rows, i int) error {
		if names, keyless := lacks(rows.Row(i)); keyless && !kinds[string(names)] {
			kinds[string(names)] = true
		}
		return nil
	})
	for _, names := range slices.SortedFunc(maps.Keys(kinds), fewerNames) {
		if err != nil {
			break
		}
		var n int
		n, err = u.backfillKeysOf(ctx, blocks, names, absent,
			func(row schemas.Row, _ *engine.Meta) bool {
				own, keyless := lacks(row)
				return keyless && string(own) == names
			})
		copies += n
	}
	return copies, err
}

// fewerNames compares two lists of missing columns (see missingIdentifiers), and sorts the shorter
// list first. This makes backfillKeys match the stored rows that have an owner before those that
// have none.
func fewerNames(a, b string) int {
	return cmp.Or(strings.Count(a, "\n")-strings.Count(b, "\n"), strings.Compare(a, b))
}

// identifies reports whether c is a key, owner, group or entity column.
func identifies(c *schemas.Column) bool { return c.Key || c.Owner || c.Group || c.Entity }

// missingIdentifiers returns a function that lists the identifying columns in which a row has no
// value. The function also reports whether any of them is a key column. Each name in the
// list is enclosed in newlines. The list is valid until the function's next call.
func missingIdentifiers(schema *schemas.Schema) func(schemas.Row) (names []byte, keyless bool) {
	var columns []*schemas.Column
	var places []int
	for i := range schema.Columns {
		if c := &schema.Columns[i]; identifies(c) {
			at, _ := schema.Place(c.Name)
			columns, places = append(columns, c), append(places, at)
		}
	}
	var names []byte
	return func(row schemas.Row) (_ []byte, keyless bool) {
		names = append(names[:0], '\n')
		for i, c := range columns {
			if math.IsNaN(row[places[i]]) {
				names, keyless = append(append(names, c.Name...), '\n'), keyless || c.Key
			}
		}
		return names, keyless
	}
}

// namedIn returns a function that reports whether a column is listed in `names`. The list has the
// format that missingIdentifiers produces.
func namedIn(names string) func(*schemas.Column) bool {
	return func(c *schemas.Column) bool { return strings.Contains(names, "\n"+c.Name+"\n") }
}

// backfillKeysOf runs backfillKeys on one group of stored rows. `names` lists the key columns and
// owner columns in which this group's rows have no value. An earlier import is skipped if its rows
// might match the incoming rows only by coincidence.
func (u *upsert) backfillKeysOf(
	ctx context.Context, blocks []*engine.Block, names string, absent []string,
	counts table.Predicate,
) (copies int, err error) {
	m := &rowMatcher{tx: u.tx, file: u.eachNewRow, absent: absent, blocks: blocks, includes: counts,
		skips:  namedIn(names),
		trusts: func(v overlap.Verdict) bool { return v.Overlaps || v.Distinct }}
	pairs := u.tx.NewSorter()
	defer pairs.Close()
	err = m.run(ctx, func(n, stored uint64) error { return pairs.Add(sorter.Record{stored, n}) })
	if err != nil {
		return 0, err
	}
	every := make([]int, len(u.tx.Schema().Columns))
	for k := range every {
		every[k] = k
	}
	// Each incoming row replaces the stored row that it matched. Wherever the incoming row has no
	// value, the stored value must be kept. Marking all columns as absent from the file has that
	// effect.
	keep := u.absent.number(every)
	err = pairs.Each(func(r *sorter.Record) error {
		u.setMatched(int(r[1]))
		u.counts.recognised++
		u.pending = append(u.pending,
			replacement{place: r[0] >> 16, i: int(r[0] & 0xffff), n: int(r[1]), absent: keep})
		if !u.full() {
			return nil
		}
		return cmp.Or(ctx.Err(), u.replace(true))
	})
	if err != nil {
		return 0, err
	}
	return m.copies, u.replace(true)
}

// eachNewRow calls the given function for every incoming row that the table does not have yet.
func (u *upsert) eachNewRow(each func(n int, row schemas.Row) error) error {
	for n := range u.byKey.Len() {
		if u.isMatched(n) {
			continue
		}
		row, err := u.row(n)
		if err == nil {
			err = each(n, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
