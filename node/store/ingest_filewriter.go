package store

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/model/data"
	"choir.example/node/store/internal/forget"
)

// importWriter writes the rows of a file.
type importWriter struct {
	c     *change
	src   Source
	file  stagedRows
	gate  *forget.Gate
	part  Part    // of all rows; empty if keys or the file's digest deal them
	keyed *upsert // nil without a key

	blocked blockedRows

	sheetWarnings []string // about rows that a sheet may share with others

	from   *schemas.Schema // the table's, when the import began
	growth *data.Growth    // its schema is the change's until the lock is taken
}

// beginImport starts a change for a new import. The caller must close it.
func (s *Store) beginImport(src Source) (*importWriter, error) {
	shares, err := src.shares()
	if err != nil {
		return nil, err
	}
	c, err := s.beginFor(src.dry)
	if err != nil {
		return nil, err
	}
	if c.schema == nil {
		c.abort()
		return nil, fmt.Errorf("%w; set one first", ErrNoSchema)
	}
	from, growth := c.schema, data.NewGrowth(c.schema)
	c.schema = growth.Schema()
	f := &importWriter{c: c, src: src, gate: c.gate(), part: shares.only(), from: from, growth: growth,
		file: stagedRows{to: c.newImport(src.Name, shares)}}
	if c.schema.Keyed() {
		f.keyed, f.file.to.record.ByKey = c.newUpsert(&src), true
		f.keyed.place, f.keyed.news = src.CSV.Place, newNews(c.schema, c.shape)
		earlier, _ := s.Dialect() // reading the file reports the error
		f.keyed.moved.explainBy(src.CSV, c.schema.Zone(), earlier.Zone)
	}
	return f, nil
}

func (f *importWriter) close() {
	if f.keyed != nil {
		f.keyed.close()
	}
	f.c.abort()
}

// add adds one row.
func (f *importWriter) add(line int, row schemas.Row) error {
	blocked := f.gate.Blocked
	admitted := f.gate.Admit(row, f.src.timing())
	f.file.count(admitted)
	if f.gate.Blocked > blocked {
		return f.noteBlocked(row)
	}
	if !admitted {
		return nil
	}
	if f.keyed == nil {
		return f.file.add(row, f.part)
	}
	key, err := f.keyed.arrive(line, row, f.growth.Absent())
	if err != nil {
		return err
	}
	return f.file.add(row, f.file.to.record.Shares.at(key.High))
}

// commit makes the rows visible, unless the table has got them all meanwhile.
func (f *importWriter) commit(
	ctx context.Context, digest string, skipped data.Skipped,
) (Imported, error) {
	r, done := f.file.to.record, Imported{Added: f.file.rows, Skipped: skipped}
	r.Digest, r.Skipped, r.readWith = digest, skipped.Rows, f.src.readWith()
	if r.Sheet != "" {
		r.Forms = formsOf(skipped, f.c.schema)
	}
	err := f.file.to.deal(ctx, f.file.numbers())
	if err == nil {
		err = f.c.lock(ctx)
	}
	if err == nil {
		done.Grown, err = f.grow(ctx)
	}
	if err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
	}
	schema := f.c.schema.Digest()
	r.Time, r.Schema = f.c.s.now().UTC().Truncate(time.Second), hex.EncodeToString(schema[:])
	r, old, err := f.merge(ctx, &done)
	if err == nil {
		err = f.judgeNews(&done)
	}
	if err == nil {
		done.Erased, err = f.blocked.destroyCopies(ctx, skipped.Absent)
	}
	unchanged := done.Added+done.Replaced+done.Recognised+done.Named+done.Erased == 0
	switch {
	case err != nil:
		return Imported{}, err
	case unchanged && old != nil:
		done = Imported{Import: old.Import, Already: true, Unchanged: done.Unchanged}
		done.Skipped.Warnings = f.sheetWarnings
		if f.src.rereads(old) { // the rows are the same, but the settings hold for later files
			done.Skipped.Dialect, done.Skipped.Notes = skipped.Dialect, skipped.Notes
		}
		return done, nil
	case unchanged && f.src.readWith().Settings == "":
		skipped.Dialect, done.Skipped.Notes = nil, nil // a repeated file is no second witness
	}
	done.Skipped.Warnings = append(done.Skipped.Warnings, f.sheetWarnings...)
	f.c.keepReview(r, &f.src)
	if unchanged {
		f.c.noteIdleFile(digest, true)
	} else {
		f.c.noteFile(digest)
	}
	if err = f.c.keepDialect(skipped); err == nil {
		err = f.c.commit()
	}
	if err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
	}
	if r != nil {
		done.Import = r.Import
	}
	return done, nil
}

// merge merges the staged file into the table. It returns the import of the rows that it adds, and
// the import that the file repeats. Either may be nil.
func (f *importWriter) merge(ctx context.Context, done *Imported) (added, old *record, err error) {
	staged := f.file.to.record
	old = f.c.base.state.importOf(staged.Digest, &f.src)
	if err := f.blocked.compare(ctx, &f.file, old, done.Skipped.Absent); err != nil {
		return nil, nil, err
	}
	switch {
	case f.keyed != nil:
		added, err = f.keyed.mergeFile(ctx, &f.file, done)
		if err == nil {
			err = f.checkKeysAgain(old, done)
		}
		if err == nil && old == nil {
			old, err = f.checkKeyedSheet(done)
		}
	case staged.Sheet != "" && !old.whole():
		return f.mergeSheet(ctx, old, done)
	case old != nil && old.Lost > 0:
		added, done.Added, err = f.c.refill(ctx, &f.file, old)
		done.Unchanged, old = f.file.rows-done.Added, nil
	default:
		err = f.checkRowsAgain(ctx, old, done.Skipped)
		if err == nil {
			added, err = f.mergeKeyless(ctx, old, done)
		}
	}
	return added, old, err
}

// mergeKeyless merges a staged file into a table without a key. old is the earlier import of the
// same bytes, or nil. It returns the import of the rows that are new, nil if there are none. The
// change must hold the lock.
func (f *importWriter) mergeKeyless(
	ctx context.Context, old *record, done *Imported,
) (_ *record, err error) {
	n := f.newNaming(old, done.Skipped.Absent)
	named, err := n.run(ctx)
	if err != nil {
		return nil, err
	}
	filled, err := f.giveTexts(ctx, old, n.absent, n.paired)
	if err != nil {
		return nil, err
	}
	if old == nil && filled > 0 {
		done.Skipped.Warnings = append(done.Skipped.Warnings, fmt.Sprintf("stored rows with equal "+
			"hashes and values got the texts of %s of %s; a new row that is equal by chance is among "+
			"them, and was not added. Only a key, or the very file of the first import, tells them apart",
			format.Count(filled, "row"), f.src.Name))
	}
	staged, known := f.file.to.record, n.paired.count()
	done.Named, done.Replaced, done.Added = done.Named+named, done.Replaced+filled, done.Added-known
	if old != nil || done.Added == 0 {
		done.Added = 0
		f.c.dropImport(staged.ID)
		return nil, nil
	}
	if known > 0 {
		err = f.file.drop(n.paired)
	}
	if err == nil {
		done.Overlap, err = f.c.checkOverlap(ctx, &f.file, n.absent, &f.src)
	}
	if err == nil {
		err = f.c.addGained(n.absent)
	}
	return staged, err
}
