package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"time"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node/store/internal/forget"
)

// Source says what to import, and how.
type Source struct {
	Name   string      // name of the file, for errors and the list
	Labels string      // name of the label file of an IDX file, for errors
	Part   Part        // part for all rows; empty: divide them by Shares
	Shares Shares      // zero: DefaultShares
	Format data.Format // of the file; empty: CSV
	CSV    data.CSV    // layout of a CSV file; SkipBad applies to every format
	// label of an IDX file that counts as true, all others as false; 0: labels are 0 and 1
	Positive int
	Size     int64                  // size of the file in bytes, for Progress; 0 if unknown
	Progress func(done, size int64) // called now and then with the number of bytes read; may be nil

	Overlap Overlap // for a table without a key

	dry   *dryRun // nil for a real import
	batch bool    // of Append, which reads the table's Dialect, but changes neither it nor the zone
	// the rows are not written like the table's files, so its Dialect neither applies nor changes
	Unrelated bool
}

// shares returns how to divide the rows.
func (src *Source) shares() (Shares, error) {
	if src.Part != "" {
		return src.Part.all()
	}
	if src.Shares == (Shares{}) {
		return DefaultShares(), nil
	}
	return src.Shares, src.Shares.Validate()
}

// Imported is the result of an import.
type Imported struct {
	Import  Import       `json:"import"`  // as it is in the store; zero if no row was added
	Added   int          `json:"added"`   // rows
	Already bool         `json:"already"` // the same file was imported before; nothing was done
	Skipped data.Skipped `json:"skipped"` // bad rows, which were left out

	Replaced  int `json:"replaced"`  // stored rows with the same key and other values
	Unchanged int `json:"unchanged"` // rows with a key that the table has already
	// stored rows without a key that equal rows of the file, and have got their keys
	Recognised int `json:"recognised"`
	// in a table without a key: the same for stored rows without an owner
	Named   int `json:"named,omitempty"`
	Expired int `json:"expired"` // rows left out, because they are older than Keep allows
	Blocked int `json:"blocked"` // rows left out, because their owner was erased
	// stored copies of the blocked rows, which lacked their owner and were destroyed
	Erased int `json:"erased,omitempty"`
	// a warning about rows that count twice, with the cure; mostly empty
	Overlap string `json:"overlap,omitempty"`
	// what the schema has taken from the rows, if it has Grow
	Grown data.Grown `json:"grown,omitempty"`
}

// String describes the result in a line.
func (i Imported) String() string {
	if i.Already {
		return fmt.Sprintf("already imported at %s as %s, import %s; 0 rows added",
			i.Import.Time.Format(time.RFC3339), i.Import.File, i.Import.ID)
	}
	text := format.Count(i.Added, "row") + " added"
	if i.Import.ID != "" {
		text = fmt.Sprintf("import %s: %s", i.Import.ID, text)
	}
	if i.Replaced+i.Unchanged > 0 {
		text += fmt.Sprintf(", %d replaced, %d unchanged", i.Replaced, i.Unchanged)
	}
	if i.Recognised > 0 {
		text += fmt.Sprintf(", %d recognised from before the key", i.Recognised)
	}
	if i.Named > 0 {
		text += fmt.Sprintf(", %d recognised from before the owner column", i.Named)
	}
	if i.Skipped.Rows > 0 {
		text += fmt.Sprintf(", %s left out", format.Count(i.Skipped.Rows, "bad row"))
	}
	if i.Skipped.NoOutcome > 0 {
		text += fmt.Sprintf(", %s without an outcome left out", format.Count(i.Skipped.NoOutcome, "row"))
	}
	if i.Skipped.NoOwner > 0 {
		text += fmt.Sprintf(", %s without an owner left out", format.Count(i.Skipped.NoOwner, "row"))
	}
	text += forgottenText(i.Expired, i.Blocked)
	if i.Erased > 0 {
		text += fmt.Sprintf(", %s of these customers erased", format.Count(i.Erased, "stored row"))
	}
	if len(i.Grown) > 0 {
		text += "; " + i.Grown.String()
	}
	return text
}

// Import adds the rows of a file in the source's format. It adds all of them, or none if one does
// not fit the schema, the disk is full or ctx ends. Memory does not grow with the file, except for
// a schema that gathers sequences.
//
// If the schema has a key, Import skips the rows that the table has and replaces the changed ones.
// Without a key all rows count, but Import does nothing if a file with the same bytes was imported
// before, except to bring back rows that Repair has dropped; it is an error if other settings give
// that file other rows. A sheet of a workbook adds the rows that it does not share with the sheets
// that were imported. Stored rows that lack an owner get it from equal rows of the file, or are
// destroyed if that owner was erased. A schema with Grow takes the new categories and ranges of the
// rows that are stored, in the same commit. The result says what happened.
func (s *Store) Import(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	done, err := s.importFile(ctx, r, src)
	s.noteIfRefused(ctx, src, done, err)
	if err == nil && done.Already && src.CSV.AsIs && src.dry == nil {
		err = s.confirm(ctx, done.Import.ID)
	}
	if err == nil && done.Already && done.Skipped.Dialect != nil && src.dry == nil {
		err = s.SetDialect(ctx, *done.Skipped.Dialect)
	}
	return done, err
}

func (s *Store) importFile(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	settled := func(old *Import) bool {
		return old != nil && !s.mayGainOwners(old) && !s.mayGainTexts(old) && !src.dry.identifies()
	}
	old, err := s.importedBefore(ctx, r, &src)
	if err != nil || settled(old) {
		return s.alreadyImported(old, src, err)
	}
	s.watchZones(&src)
	src.CSV.Own, src.CSV.Place = true, new(func(int) (string, int))
	src.CSV.Review = s.reviewFile()
	in := newInput(ctx, r, &src, 0)
	done, err := s.load(ctx, src, func(g *data.Growth, add rowAdder) (data.Skipped, error) {
		src.CSV.Review.Strict = g.Schema().Grow
		skipped, err := s.readRows(in, g, add)
		if err == nil { // the digest covers what follows the last row, too
			_, err = io.Copy(io.Discard, in)
		}
		return skipped, err
	}, func() string { return in.digest() })
	if err != nil && src.CSV.Review.Sheet != "" && !s.Schema().Keyed() {
		old = s.state.Load().repeated(in.digest(), &src) // a workbook is read whole before any row
	}
	noOwners := old != nil && errors.Is(err, data.ErrMissingColumn)
	if noOwners || err != nil && settled(old) {
		return s.alreadyImported(old, src, nil)
	}
	return done, err
}

// ImportIDX adds images and labels in the format of MNIST. Pixel k becomes the numeric column "pk",
// the label becomes the schema's label.
func (s *Store) ImportIDX(
	ctx context.Context, images, labels io.Reader, src Source,
) (done Imported, err error) {
	defer func() { s.noteIfRefused(ctx, src, done, err) }()
	x := newInput(ctx, images, &src, 0)
	y := newInput(ctx, labels, &Source{}, 0)
	return s.load(ctx, src, func(g *data.Growth, add rowAdder) (data.Skipped, error) {
		err := data.ReadIDX(x, y, g.Schema(), src.Positive, add)
		if err != nil {
			err = fmt.Errorf("%s: %w", strings.TrimSuffix(src.Name+", "+src.Labels, ", "), err)
		}
		return data.Skipped{}, err
	}, func() string {
		both := sha256.Sum256([]byte(x.digest() + y.digest()))
		return hex.EncodeToString(both[:])
	})
}

// importedBefore looks for a file in the store by its digest, if the file can be read twice. With
// keys the digest says nothing: rows of the file may have been replaced or deleted since. Nor does
// it say which sheet of a workbook is meant.
func (s *Store) importedBefore(ctx context.Context, r io.Reader, src *Source) (*Import, error) {
	file, ok := r.(io.ReadSeeker)
	if !ok || keyColumns(s.Schema()) != nil {
		return nil, nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, nil // a pipe has the type of a file, but cannot seek
	}
	in := newInput(ctx, file, &Source{CSV: src.CSV}, 0)
	workbook := isWorkbook(in)
	if _, err := io.Copy(io.Discard, in); err != nil {
		return nil, err
	}
	if _, err := file.Seek(start, io.SeekStart); err != nil {
		return nil, err
	}
	if workbook {
		return nil, nil
	}
	return s.state.Load().repeated(in.digest(), src), nil
}

func (s *Store) alreadyImported(old *Import, src Source, err error) (Imported, error) {
	if err != nil {
		return Imported{},
			usererr.WithKind(fmt.Errorf("import %s into %s: %w", src.Name, s.path, err), ErrNotImported)
	}
	return Imported{Import: *old, Already: true}, nil
}

// rowAdder takes a row of a file.
type rowAdder = func(line int, row schemas.Row) error

// load writes rows in many transactions. The last one makes them visible.
func (s *Store) load(
	ctx context.Context, src Source, read func(*data.Growth, rowAdder) (data.Skipped, error),
	digest func() string,
) (_ Imported, err error) {
	f, err := s.beginImport(src)
	if err != nil {
		return Imported{},
			usererr.WithKind(fmt.Errorf("import %s into %s: %w", src.Name, s.path, err), ErrNotImported)
	}
	defer f.close()
	skipped, err := read(f.growth, f.add)
	var done Imported
	admitted := f.file.rows // a merge drops those that the table has
	err = errors.Join(err, ctx.Err())
	if err == nil && admitted+f.gate.Expired+f.gate.Blocked == 0 {
		err = noRows(f.from, src.Name, src.withoutTotals(skipped))
	}
	done.Skipped = skipped
	if err == nil && admitted > 0 {
		done, err = f.commit(ctx, digest(), skipped)
	} else if err == nil {
		done.Erased, err = f.commitBlocked(ctx, digest(), skipped.Absent)
	}
	if err == nil && admitted == 0 && src.dry == nil {
		hasRows := f.gate.Expired+f.gate.Blocked > 0
		err = s.saveImportLog(ctx, func(c *change) { c.noteIdleFile(digest(), hasRows) })
	}
	if err != nil {
		return Imported{}, usererr.WithKind(fmt.Errorf("import into %s: %w", s.path, err), ErrNotImported)
	}
	if !done.Already {
		done.Expired, done.Blocked = f.gate.Expired, f.gate.Blocked
	}
	return done, nil
}

// noRows explains why no row of a file was added. To a schema with Grow, a day without rows or
// without outcomes is no error.
func noRows(schema *schemas.Schema, name string, skipped data.Skipped) error {
	switch {
	case schema.Grow && (skipped.Rows == 0 || skipped.NoOutcome+skipped.NoOwner > 0):
		return nil
	case skipped.Rows == 0:
		err := usererr.WithKind(fmt.Errorf("%s has no rows", name), data.ErrStrict)
		return usererr.WithKind(err, importlog.NoRows)
	}
	return usererr.WithKind(fmt.Errorf("all rows of %s are bad: %d were left out, the first because %s",
		name, skipped.Rows, skipped.First[0]), importlog.BadRows)
}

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

// input reads a file. It counts bytes, computes the digest, reports progress and stops when ctx
// ends.
type input struct {
	ctx  context.Context
	r    io.Reader
	sum  hash.Hash
	src  *Source
	done int64
	told int64
}

func newInput(ctx context.Context, r io.Reader, src *Source, done int64) *input {
	return &input{ctx: ctx, r: r, sum: sha256.New(), src: src, done: done}
}

// progressStep is the number of bytes between two reports of progress.
const progressStep = 1 << 18

func (in *input) Read(b []byte) (int, error) {
	if err := in.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := in.r.Read(b)
	in.sum.Write(b[:n])
	in.done += int64(n)
	if in.src.Progress != nil && (in.done-in.told >= progressStep || err != nil && in.done > in.told) {
		in.told = in.done
		in.src.Progress(in.done, in.src.Size)
	}
	return n, err
}

// digest covers the filter too, because another filter selects other rows of the same bytes.
func (in *input) digest() string {
	return in.src.CSV.Filter.Digest(hex.EncodeToString(in.sum.Sum(nil)))
}
