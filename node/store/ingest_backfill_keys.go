package store

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/sorter"
)

// recognise gives their keys to stored rows without one that equal arriving rows. It returns the
// number of further such rows, which were stored twice and stay without a key. The file lacks the
// absent columns.
func (u *upsert) recognise(ctx context.Context, absent []string) (copies int, err error) {
	var blocks []*block
	feedback := u.c.base.state.feedback()
	for _, b := range u.c.base.state.inOrder() {
		if b.place <= u.index.Keyless || feedback != nil && b.owner == feedback.ID {
			blocks = append(blocks, b)
		}
	}
	if len(blocks) == 0 || u.left() == 0 {
		return 0, nil
	}
	lacks, kinds := lacking(u.c.schema), map[string]bool{}
	err = u.c.eachRow(ctx, blocks, func(_ *block, rows *Batch, i int) error {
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
		n, err = u.adopt(ctx, blocks, names, absent, func(row schemas.Row, _ *Meta) bool {
			own, keyless := lacks(row)
			return keyless && string(own) == names
		})
		copies += n
	}
	return copies, err
}

// fewerNames orders the results of lacking, so that rows that say whose they are choose first.
func fewerNames(a, b string) int {
	return cmp.Or(strings.Count(a, "\n")-strings.Count(b, "\n"), strings.Compare(a, b))
}

// lacking returns a function that names the keys and owners that a row without a whole key lacks,
// each between line ends. Its result is valid until the next call.
func lacking(schema *schemas.Schema) func(schemas.Row) (names []byte, keyless bool) {
	var columns []*schemas.Column
	var places []int
	for i := range schema.Columns {
		if c := &schema.Columns[i]; c.Key || c.Owner {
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

// namedIn returns a test for the columns in a result of lacking.
func namedIn(names string) func(*schemas.Column) bool {
	return func(c *schemas.Column) bool { return strings.Contains(names, "\n"+c.Name+"\n") }
}

// adopt is recognise for the stored rows that lack the named columns. It leaves imports alone whose
// rows may equal the arriving ones by chance.
func (u *upsert) adopt(
	ctx context.Context, blocks []*block, names string, absent []string, counts choice,
) (copies int, err error) {
	m := &matching{c: u.c, file: u.eachLeft, absent: absent, blocks: blocks, counts: counts,
		skips:  namedIn(names),
		trusts: func(v overlap.Verdict) bool { return v.Overlaps || v.Distinct }}
	pairs := u.c.newSorter()
	defer pairs.Close()
	err = m.run(ctx, func(n, stored uint64) error { return pairs.Add(sorter.Record{stored, n}) })
	if err != nil {
		return 0, err
	}
	every := make([]int, len(u.c.schema.Columns))
	for k := range every {
		every[k] = k
	}
	keep := u.absences.number(every) // it is the same row, so it loses no value
	err = pairs.Each(func(r *sorter.Record) error {
		u.mark(int(r[1]))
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

// eachLeft yields the arriving rows that the table does not have.
func (u *upsert) eachLeft(each func(n int, row schemas.Row) error) error {
	for n := range u.byKey.Len() {
		if u.has(n) {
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
