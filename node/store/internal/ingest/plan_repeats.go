package ingest

import (
	"context"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// repeatFinder decides which stored rows without an id or a time a file may repeat. Equal rows
// prove nothing in such a table, so package overlap compares the file with each earlier file as a
// whole.
type repeatFinder struct {
	// inputs hashes the columns that every version of a row has. They stand in for its record.
	inputs *rowHasher
	// overlapped holds the imports that the file overlaps, by ImportRecord.Order. A row counts for
	// the last import that contained it.
	overlapped map[uint64]bool
}

func (f *repeatFinder) recordOf(row schemas.Row) records.Record {
	hash := f.inputs.hash(row)
	return records.Record{High: hash[0], Low: uint32(hash[1])}
}

func (f *repeatFinder) trusts(row *storedRow) bool {
	return row.inSameFile || f.overlapped[row.last]
}

// findRepeats compares the unsettled incoming rows with the unidentified rows of the given blocks.
// It returns the blocks whose rows the file may repeat.
func (s *pass) findRepeats(
	ctx context.Context, blocks []*engine.Block,
) (*repeatFinder, []*engine.Block, error) {
	schema := s.tx.Schema()
	added := addedColumns(s.tx)
	hashed := hashedColumnsOf(schema, s.tx.Value)
	hasher := func(counts func(*schemas.Column) bool) *rowHasher {
		h := newRowHasher(schema, func(c *schemas.Column) bool {
			return !isAmong(s.absent, c) && counts(c)
		})
		h.hashed = hashed
		return h
	}
	// mayLack reports whether one version of a row may lack a column that another has.
	mayLack := func(c *schemas.Column) bool {
		return isAmong(added, c) || c.Owner || c.Kind == schemas.Key && !c.Entity ||
			c.Kind == schemas.Time
	}
	f := &repeatFinder{overlapped: map[uint64]bool{}, inputs: hasher(func(c *schemas.Column) bool {
		return !mayLack(c) && (c.Name != schema.Label || c.Kind == schemas.ID)
	})}
	f.inputs.omitKeptIDs(schema)
	if len(blocks) == 0 {
		return f, nil, nil
	}
	// All columns give the best evidence, unless the stored rows lack some of them.
	attempts := []*rowHasher{hasher(func(*schemas.Column) bool { return true })}
	if slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return mayLack(&c) }) {
		attempts = append(attempts, hasher(func(c *schemas.Column) bool { return !mayLack(c) }))
	}
	if slices.ContainsFunc(blocks, func(b *engine.Block) bool { return b.Waiting() > 0 }) {
		attempts = append(attempts, f.inputs)
	}
	for _, h := range attempts {
		h.omitKeptIDs(schema)
		if err := s.judge(ctx, f, h, blocks); err != nil {
			return nil, nil, err
		}
	}
	if len(f.overlapped) == 0 && s.earlier == nil {
		return f, nil, nil
	}
	return f, blocks, nil
}

// judge adds the imports that the file overlaps in the hashed columns.
func (s *pass) judge(
	ctx context.Context, f *repeatFinder, h *rowHasher, blocks []*engine.Block,
) error {
	imports := s.tx.Base().Imports
	sides := map[uint64]int{}
	for i, r := range imports {
		sides[r.Order] = i
	}
	finder := overlap.New(s.tx.Dir(), len(imports))
	defer finder.Close()
	compared := 0
	err := s.eachStored(ctx, blocks, func(_ *engine.Block, row *storedRow) error {
		side, exists := sides[row.last]
		if !exists || f.trusts(row) || s.levelOf(row.Row) != unidentified ||
			s.rowsAreNew && !row.loose {
			return nil
		}
		compared++
		return finder.Add(side, h.hash(row.Row))
	})
	if err != nil || compared == 0 {
		return err
	}
	for n := range s.in.total() {
		if s.settled.has(n) {
			continue
		}
		row, err := s.in.line(n)
		if err == nil {
			err = finder.Add(overlap.File, h.hash(row.Row))
		}
		if err != nil {
			return err
		}
	}
	verdicts, err := finder.Compare()
	for i, v := range verdicts {
		// A row that has an id now is very unlikely to equal a stored row by chance if no row does.
		if v.Overlaps || v.Distinct && s.layout.Kind().HasID() {
			f.overlapped[imports[i].Order] = true
		}
		if v.Ambiguous && s.earlier == nil {
			s.ambiguous = imports[i]
		}
	}
	return err
}

// omitKeptIDs makes the hasher compare entities only by their hashes, because older rows lack the
// ids.
func (h *rowHasher) omitKeptIDs(s *schemas.Schema) {
	for i := range s.Columns {
		if c := &s.Columns[i]; schemas.KeepsID(c) {
			from, to := s.Place(c.Name)
			h.places = slices.DeleteFunc(h.places, func(at int) bool {
				return from < at && at < to
			})
		}
	}
}
