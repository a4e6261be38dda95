package table

import (
	"fmt"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// Rows decrypts and returns all rows of a split, in import order.
func (t *Table) Rows(part engine.Part) ([]schemas.Row, error) {
	sn := t.Pin()
	defer sn.Close()
	return t.rowsIn(sn, sn.State().Schema, nil, part)
}

// rowsIn returns the rows of a split, converted to the given schema. `terms` performs the
// conversion, and is nil if none is needed.
//
// History columns, which list ids from earlier rows, are built after the conversion. Each history
// therefore holds the newest items that are valid in the given schema, just as it does at
// prediction time.
func (t *Table) rowsIn(
	sn *engine.Snapshot, schema *schemas.Schema, terms *schemas.Terms, part engine.Part,
) ([]schemas.Row, error) {
	gathers := schema != nil && schema.Gathers()
	var mine []bool
	err := engine.CheckPart(part)
	var rows []schemas.Row
	if err == nil {
		rows, err = copyRows(sn,
			func(b *engine.Block) bool { return gathers || b.CountIn(part) > 0 },
			func(_ schemas.Row, m *engine.Meta) bool {
				wanted := m.Part == part && !m.Waiting
				if wanted || gathers {
					mine = append(mine, wanted)
				}
				return wanted || gathers
			})
	}
	if err != nil {
		return nil, fmt.Errorf("read %s rows of %s: %w", part, t.Path(), err)
	}
	if terms != nil {
		convert(rows, terms, schema, func(i int) { mine[i] = false })
	}
	if gathers {
		schema.Gather(rows)
	}
	kept := rows[:0]
	for i, row := range rows {
		if mine[i] {
			kept = append(kept, row)
		}
	}
	return slices.Clip(kept), nil
}

// convert converts rows to another schema, reusing each row's memory if it is large enough. If a
// converted row lacks the label or a required value, convert passes the row's index to the
// `invalid` callback.
func convert(rows []schemas.Row, terms *schemas.Terms, to *schemas.Schema, invalid func(i int)) {
	out := make(schemas.Row, to.Values())
	for i, row := range rows {
		if !terms.Into(out, row) {
			invalid(i)
		}
		rows[i] = slices.Clip(append(row[:0], out...))
	}
}

// copyRows returns copies of the visible rows that both wantBlock and wantRow select.
func copyRows(
	sn *engine.Snapshot, wantBlock func(*engine.Block) bool, wantRow Predicate,
) ([]schemas.Row, error) {
	rows := []schemas.Row{}
	var batch engine.Rows
	for i, b := range sn.State().InOrder() {
		if !wantBlock(b) {
			continue
		}
		if err := sn.ReadWithWaiting(i, &batch.Batch); err != nil {
			return nil, err
		}
		batch.DeleteFunc(func(k int) bool { return !wantRow(batch.Row(k), &batch.Meta[k]) })
		for values := range slices.Chunk(slices.Clone(batch.Values()), sn.State().Shape.Width()) {
			rows = append(rows, values)
		}
	}
	return rows, nil
}

// Count returns the number of rows in a split.
func (t *Table) Count(part engine.Part) (n int, err error) {
	if err := engine.CheckPart(part); err != nil {
		return 0, fmt.Errorf("count %s rows of %s: %w", part, t.Path(), err)
	}
	return t.State().Count(part), nil
}

// rowCounts caches the results of CountAs: the number of rows that remain valid after conversion to
// another schema.
type rowCounts struct {
	mu       sync.Mutex
	revision uint64         // revision of the store when the rows were counted
	known    map[string]int // keyed by split and schema digest
}

// terms returns the converter from the table's schema to another schema. It returns nil if the
// schemas are the same.
func (t *Table) terms(sn *engine.Snapshot, schema *schemas.Schema) (*schemas.Terms, error) {
	own, digest := sn.State().Schema, schema.Digest()
	if own == nil {
		return nil, engine.ErrNoSchema
	}
	c := t.lastConversion.Get(schemaPair{own, schema, digest}, func() (c conversion) {
		if own.Digest() == digest {
			return c
		}
		if c.misfit = Misfit(own, schema); c.misfit == "" {
			c.terms = schemas.NewTerms(own, schema)
		}
		return c
	})
	if c.misfit != "" {
		return nil, fmt.Errorf("%s holds rows that do not match schema %s: %s", t.Path(), schema.Name,
			c.misfit)
	}
	return c.terms, nil
}

// schemaPair identifies a conversion. It includes the target's digest, because users of the public
// API may modify their schema.
type schemaPair struct {
	from, to *schemas.Schema
	digest   [32]byte
}

type conversion struct {
	terms  *schemas.Terms // nil if the schemas are equal
	misfit string         // why the rows cannot be converted, or ""
}

// RowsAs returns the rows of a split, converted to another schema. The table's schema must be
// compatible with it; see Misfit and schemas.Terms.
func (t *Table) RowsAs(schema *schemas.Schema, part engine.Part) ([]schemas.Row, error) {
	sn := t.Pin()
	defer sn.Close()
	terms, err := t.terms(sn, schema)
	if err != nil {
		return nil, err
	}
	return t.rowsIn(sn, schema, terms, part)
}

// CountAs returns the number of rows that RowsAs returns.
func (t *Table) CountAs(schema *schemas.Schema, part engine.Part) (int, error) {
	sn := t.Pin()
	defer sn.Close()
	terms, err := t.terms(sn, schema)
	if err != nil {
		return 0, err
	}
	if terms == nil || terms.Keep() {
		return t.Count(part)
	}
	digest := schema.Digest()
	key := string(part) + string(digest[:])
	t.rowCounts.mu.Lock()
	defer t.rowCounts.mu.Unlock()
	if now := sn.State().Revision; t.rowCounts.known == nil || t.rowCounts.revision != now {
		t.rowCounts.revision, t.rowCounts.known = now, map[string]int{}
	}
	if n, known := t.rowCounts.known[key]; known {
		return n, nil
	}
	n, converted, err := 0, make(schemas.Row, schema.Values()), engine.CheckPart(part)
	if err == nil {
		err = sn.Scan(func(row schemas.Row, m *engine.Meta) error {
			if m.Part == part && terms.Into(converted, row) {
				n++
			}
			return nil
		})
	}
	if err != nil {
		return 0, fmt.Errorf("read %s rows of %s: %w", part, t.Path(), err)
	}
	t.rowCounts.known[key] = n
	return n, nil
}

// NewestHoldings returns the items that each row owner already has, so that a recommender can
// exclude them. It reads only the newest rows, up to the given limit. A limit of 0 means all rows.
func (t *Table) NewestHoldings(schema *schemas.Schema, limit int) (*schemas.Holdings, error) {
	sn := t.Pin()
	defer sn.Close()
	h, own := schemas.NewHoldings(schema, nil), sn.State().Schema
	if h == nil || own == nil {
		return h, nil
	}
	terms, converted := schemas.NewTerms(own, schema), make(schemas.Row, schema.Values())
	if !terms.Related() {
		return h, nil
	}
	skip := 0
	if limit > 0 {
		skip = sn.State().Count(engine.Train) + sn.State().Count(engine.Validation) +
			sn.State().Count(engine.Held) + sn.State().Waiting() - limit
	}
	if err := sn.ScanWithWaiting(func(row schemas.Row, _ *engine.Meta) error {
		if skip--; skip < 0 {
			// Use the converted row even if it lacks a required value, because it still shows that
			// the customer has the item.
			terms.Into(converted, row)
			h.Add(converted)
		}
		return nil
	}); err != nil {
		return nil, fmt.Errorf("read rows of %s: %w", t.Path(), err)
	}
	return h, nil
}
