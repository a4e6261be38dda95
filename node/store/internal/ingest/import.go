package ingest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
)

// Imported is the result of an import.
type Imported struct {
	Import  engine.Import    `json:"import"`  // the stored import; zero if no row was added
	Added   int              `json:"added"`   // new rows
	Already bool             `json:"already"` // the same file was imported before, so nothing was done
	Skipped validate.Skipped `json:"skipped"` // skipped bad rows, and validation warnings

	Replaced  int `json:"replaced"`  // stored rows that the file changed
	Unchanged int `json:"unchanged"` // stored rows that the file repeated
	// Removed is the number of stored rows that were destroyed because the file lacks them.
	Removed int `json:"removed,omitempty"`
	Expired int `json:"expired"` // rows skipped as older than the retention period
	Blocked int `json:"blocked"` // rows skipped because their row owner was erased
	// Erased is the number of stored rows that this import destroyed because the file showed that
	// they belong to an erased customer. The original erasure missed these rows, because they were
	// stored without a row owner.
	Erased int `json:"erased,omitempty"`
	// Matured is the number of stored rows whose labels this file made final under the schema's
	// label delay. TableWaiting is the number of the table's rows whose outcome is still not known.
	Matured      int `json:"matured,omitempty"`
	TableWaiting int `json:"table_waiting,omitempty"`
	// Grown reports the categories, ids and ranges that the rows added to the schema. Only a schema
	// that sets Grow is extended in this way.
	Grown growth.Grown `json:"grown,omitempty"`
	// EventLog is true if the rows are events. Of those that were already stored, Replaced counts
	// the ones that gained a value or a new retention period, and Unchanged the others.
	EventLog bool `json:"event_log,omitempty"`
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
	outcome, owner := "an outcome", "a customer"
	if i.EventLog {
		outcome, owner = "an item or a search term", "a session or a customer"
	}
	if i.EventLog && i.Replaced+i.Unchanged > 0 {
		text += fmt.Sprintf(", %d already stored", i.Replaced+i.Unchanged)
		if i.Replaced > 0 {
			text += fmt.Sprintf(" (%d updated)", i.Replaced)
		}
	} else if i.Replaced+i.Unchanged > 0 {
		text += fmt.Sprintf(", %d replaced, %d unchanged", i.Replaced, i.Unchanged)
	}
	if i.Removed > 0 {
		text += fmt.Sprintf(", %d removed", i.Removed)
	}
	if i.Skipped.Rows > 0 {
		text += fmt.Sprintf(", %s skipped", format.Count(i.Skipped.Rows, "bad row"))
	}
	if i.Skipped.NoOutcome > 0 {
		text += fmt.Sprintf(", %s without %s skipped", format.Count(i.Skipped.NoOutcome, "row"),
			outcome)
	}
	if i.Skipped.NoOwner > 0 {
		text += fmt.Sprintf(", %s without %s skipped", format.Count(i.Skipped.NoOwner, "row"), owner)
	}
	text += refusedRowsText(i.Expired, i.Blocked)
	if i.Erased > 0 {
		text += fmt.Sprintf(", %s of these customers erased", format.Count(i.Erased, "stored row"))
	}
	text += waitingText(i.Matured, i.TableWaiting)
	if len(i.Grown) > 0 {
		text += "; " + i.Grown.String()
	}
	return text
}

// Import adds the rows of a file in the source's format. See store.Store.Import.
func (im *Importer) Import(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	done, err := im.importFile(ctx, r, src)
	im.logRefusal(ctx, src, done, err)
	if err == nil && done.Already && src.CSV.AsIs && src.dry == nil {
		err = im.confirmWarnings(ctx, done.Import.ID)
	}
	return done, err
}

func (im *Importer) importFile(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	im.watchZones(&src)
	src.CSV.Own, src.CSV.Place = true, new(func(int) (string, int))
	src.CSV.Review = im.fileValidator()
	src.CSV = readers.ReuseRows(src.CSV)
	in := NewInput(ctx, r, &src)
	return im.importRows(ctx, &src, func(f *fileWriter) (validate.Skipped, error) {
		src.CSV.Omitted = new(f.omit)
		skipped, err := im.readRows(in, f.growth, f.add)
		if err == nil { // the digest must also cover any bytes after the last row
			_, err = io.Copy(io.Discard, in)
		}
		return skipped, err
	}, in.digest)
}

// ImportIDX adds images and labels in the IDX format used by MNIST.
func (im *Importer) ImportIDX(
	ctx context.Context, images, labels io.Reader, src Source,
) (done Imported, err error) {
	defer func() { im.logRefusal(ctx, src, done, err) }()
	x := NewInput(ctx, images, &src)
	y := NewInput(ctx, labels, &Source{})
	return im.importRows(ctx, &src, func(f *fileWriter) (validate.Skipped, error) {
		err := readers.ReadIDX(x, y, f.growth.Schema(), src.Positive, f.add)
		if err != nil {
			err = fmt.Errorf("%s: %w", strings.TrimSuffix(src.Name+", "+src.Labels, ", "), err)
		}
		return validate.Skipped{}, err
	}, func() string {
		both := sha256.Sum256([]byte(x.digest() + y.digest()))
		return hex.EncodeToString(both[:])
	})
}

// importRows imports the rows that the `read` callback produces. It writes the rows in several
// database transactions. The rows become visible only when the last transaction commits.
func (im *Importer) importRows(
	ctx context.Context, src *Source, read func(*fileWriter) (validate.Skipped, error),
	digest func() string,
) (Imported, error) {
	f, err := im.beginImport(src)
	if err != nil {
		return Imported{}, usererr.WithKind(
			fmt.Errorf("import %s into %s: %w", src.Name, im.table.Path(), err), ErrNotImported)
	}
	defer f.close()
	skipped, err := read(f)
	err = errors.Join(err, ctx.Err())
	if err == nil && f.file.read == 0 {
		err = noRows(f.baseSchema, src.Name, src.withoutTotals(skipped))
	}
	if err == nil {
		err = checkGroupOwners(f.owners, f.baseSchema, src, &skipped)
	}
	var done Imported
	if err == nil {
		done, err = f.commit(ctx, digest(), skipped)
	}
	if err != nil {
		return Imported{}, usererr.WithKind(fmt.Errorf("import into %s: %w", im.table.Path(), err),
			ErrNotImported)
	}
	if !done.Already {
		done.Expired, done.Blocked = f.gate.Expired, f.gate.Blocked
	}
	done.EventLog = f.clock != nil
	return done, nil
}

// noRows returns the error for a file that has no usable rows. It returns nil if rows were skipped
// for lack of an owner. If the schema's Grow field is set, it also does so if the file is empty, or
// if rows were skipped for lack of a label.
func noRows(schema *schemas.Schema, name string, skipped validate.Skipped) error {
	switch {
	case skipped.NoOwner > 0, schema.Grow && (skipped.Rows == 0 || skipped.NoOutcome > 0):
		return nil
	case skipped.Rows == 0:
		err := usererr.WithKind(fmt.Errorf("%s has no rows", name), growth.ErrStrict)
		return usererr.WithKind(err, importlog.NoRows)
	}
	err := fmt.Errorf("all rows of %s are bad (%d skipped); the first error is: %s", name,
		skipped.Rows, skipped.First[0])
	return usererr.WithKind(err, importlog.BadRows)
}

// logRefusal records a rejected or repeated file in the import log. A failure to record it does not
// affect the import's result.
func (im *Importer) logRefusal(ctx context.Context, src Source, done Imported, err error) {
	switch {
	case src.dry != nil || ctx.Err() != nil || errors.Is(err, context.Canceled):
	case err != nil:
		_ = im.table.NoteRefusal(ctx, refusalKind(err), src.Name)
	case done.Already:
		_ = im.table.NoteRefusal(ctx, importlog.ImportedBefore, src.Name)
	}
}

func refusalKind(err error) importlog.Kind {
	switch {
	case errors.Is(err, engine.ErrDiskFull), errors.Is(err, engine.ErrTooLarge),
		diskspace.IsFull(err):
		return importlog.DiskFull
	case errors.Is(err, engine.ErrNotStored), errors.Is(err, engine.ErrDamaged):
		return importlog.NotStored
	case errors.Is(err, ErrOverlap), errors.Is(err, ErrUndeclared), errors.Is(err, ErrOtherSource),
		errors.Is(err, ErrOlderFile):
		return importlog.LooksWrong
	case errors.Is(err, ErrRepeatedKey):
		return importlog.BadRows
	}
	return importlog.KindOf(err)
}

// refusedRowsText describes the expired and blocked rows, as a suffix for the import summary.
func refusedRowsText(expired, blocked int) (text string) {
	if expired > 0 {
		text += fmt.Sprintf(", %s older than the retention period (keep) skipped",
			format.Count(expired, "row"))
	}
	if blocked > 0 {
		text += fmt.Sprintf(", %s of erased customers blocked", format.Count(blocked, "row"))
	}
	return text
}

// ErrNotImported is wrapped by every error that an import returns.
var ErrNotImported = errors.New("nothing was imported")
