package ingest

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// fileWriter holds the state of one file import.
type fileWriter struct {
	tx      *table.Tx
	history *batchHistory
	src     *Source
	file    stagedRows
	in      incoming
	gate    *forget.Gate
	layout  *records.Layout
	keys    *schemas.Keys // nil if the table has no key
	// `part` is the split (training, validation or test) that receives all of the file's rows. If
	// it is empty, the rows are divided among the splits, based on their keys or on the file's
	// digest.
	part   engine.Part
	origin engine.Origin

	clock     *eventClock // nil unless the table is an event log
	direction *schemas.RowDirection
	days      *totals.Days
	owners    *table.GroupOwners
	histories *forget.Histories
	filtered  bool // whether the file has rows for other nodes

	baseSchema *schemas.Schema // the table's schema when the import started
	// The `growth` field holds a copy of the schema, extended with the file's new categories, ids
	// and ranges. Rows are validated against this copy until the transaction acquires the edit
	// lock.
	growth *growth.Growth
}

// beginImport starts a transaction for a new import. The caller must close the returned writer.
func (im *Importer) beginImport(src *Source) (*fileWriter, error) {
	if err := src.check(); err != nil {
		return nil, err
	}
	tx, err := im.beginFor(src.dry)
	if err != nil {
		return nil, err
	}
	if tx.Schema() == nil {
		tx.Abort()
		return nil, fmt.Errorf("%w; set one first", engine.ErrNoSchema)
	}
	shares, err := src.shares(tx.Schema())
	if err != nil {
		tx.Abort()
		return nil, err
	}
	f := &fileWriter{tx: tx, history: &im.batchHistory, src: src, part: engine.OnlyPart(shares),
		origin: engine.NewOrigin(src.source()), baseSchema: tx.Schema(),
		growth: im.NewGrowth(tx.Schema())}
	s := f.growth.Schema()
	tx.UseSchema(s)
	f.gate = tx.NewGate(src.source())
	f.layout = records.NewLayout(s)
	f.keys = schemas.NewKeys(s)
	f.clock = newEventClock(f.tx)
	f.direction = schemas.NewRowDirection(s)
	f.days = totals.NewDays(s, tx.Now())
	f.owners = im.table.NewGroupOwners(s)
	f.histories = forget.HistoriesOf(s)
	f.file = stagedRows{tx: tx, to: tx.NewImport(src.Name, shares)}
	f.in = incoming{row: f.file.row, absent: absentSets{shape: tx.Shape(), schema: s}}

	staged := f.file.to.Import
	staged.Source = strings.TrimSpace(src.System)
	staged.Sourced = true
	staged.ByKey = s.Keyed()
	staged.ByPeriod = src.hasDefaultSplit() && tx.SplitsByPeriod()
	if report := f.file.to.Report; report != nil {
		report.AsOf = math.MinInt64 // add raises it to the time of the newest row
	}
	return f, nil
}

func (f *fileWriter) close() {
	f.owners.Close()
	f.tx.Abort()
}

// add stages one row, unless it is expired or blocked by a tombstone.
func (f *fileWriter) add(line int, row schemas.Row) error {
	f.clock.convert(row)
	f.direction.AddRow(row)
	f.days.Add(row)
	if report := f.file.to.Report; report != nil {
		report.AsOf = report.Newest(report.AsOf, row, f.file.to.Now)
	}
	if err := f.owners.Add(line, row); err != nil {
		return err
	}
	blocked := f.gate.Blocked
	admitted := f.gate.Admit(row, f.src.aliases(), f.src.timing())
	f.file.count(admitted)
	if f.gate.Blocked > blocked {
		return f.addWitness(row, true)
	}
	if !admitted {
		return nil
	}
	m := engine.Meta{Part: f.part, Aliases: f.src.aliases()}
	engine.SetOrigin(&m, f.origin)
	if f.keys != nil {
		key, ok := table.RowKey(f.keys, row)
		if !ok {
			return errNoKey
		}
		m.Part = engine.PartOfHash(f.file.to.Import.Shares, key.High)
	}
	// A history would keep the values of rows that are later replaced. Readers rebuild it.
	f.histories.Empty(row)
	f.in.note(line, f.growth.Absent())
	f.in.period.add(f.layout, row)
	return f.file.add(row, m)
}

var errNoKey = errors.New("the key is missing")

// commit merges the staged rows into the table, and makes the result visible.
func (f *fileWriter) commit(
	ctx context.Context, digest string, skipped validate.Skipped,
) (Imported, error) {
	if f.in.reversed = f.direction.Backwards(); f.in.reversed {
		if err := f.file.reverse(ctx); err != nil {
			return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
		}
	}
	staged := f.file.to.Import
	staged.Digest = digest
	staged.Skipped = skipped.Rows
	staged.ReadSettings = f.src.readSettings()
	staged.Days = f.days.Spans()
	done := Imported{Skipped: skipped}
	err := f.file.finish(ctx)
	if err == nil {
		err = f.tx.Lock(ctx)
	}
	if err == nil {
		done.Grown, err = f.grow(ctx)
	}
	if err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
	}
	schema := f.tx.Schema().Digest()
	staged.Schema = hex.EncodeToString(schema[:])
	staged.Time = f.tx.Now().UTC().Truncate(time.Second)
	staged.Order = f.tx.Base().NextOrder()

	p, err := newPlanner(ctx, f.tx, f.src, &f.in, f.gate, skipped.Absent)
	if err != nil {
		return Imported{}, err
	}
	defer p.close()
	r, err := f.merge(ctx, p, &done)
	if err != nil {
		return Imported{}, err
	}
	f.countWaiting(&done)
	if err := f.save(p, r, &done); err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
	}
	return done, nil
}

// merge applies the plan to the table. It returns the record of the file's import, or nil if the
// table keeps nothing of the file.
func (f *fileWriter) merge(
	ctx context.Context, p *planner, done *Imported,
) (r *engine.ImportRecord, err error) {
	staged := f.file.to.Import
	p.report = f.file.to.Report
	p.changed = newChangedValues(f.tx.Schema(), f.tx.Shape())
	p.holder = staged.Order
	if earlier := importOfFile(f.tx.Base(), staged.Digest, f.src); earlier != nil {
		p.meetEarlier(earlier)
		if err := f.tx.NoteRepeated(earlier); err != nil {
			return nil, err
		}
	}
	blocked := f.gate.Blocked
	if err := p.run(ctx); err != nil {
		return nil, f.causeOf(err)
	}
	done.Added = p.fresh
	done.Replaced = p.replacements
	done.Unchanged = p.pairs - p.replacements
	done.Removed = p.removed.count()
	done.Erased = p.erased.count()
	if r, err = f.storeFresh(ctx, p); err != nil {
		return nil, err
	}
	if r != nil && done.Removed > 0 {
		r.RemovedBefore = staged.Order
	}
	if err := f.validateMerged(p, done); err != nil {
		return nil, err
	}
	if err := markColumnsAdded(f.tx, done.Skipped.Absent); err != nil {
		return nil, err
	}
	// Tombstones are stored at once, so this must come after every check.
	if err := p.blockErasedRecords(); err != nil {
		return nil, err
	}
	if w := f.in.witnesses; w != nil {
		f.tx.DropImport(w.to.Import.ID)
	}
	err = p.finish(ctx)
	// The schema has grown by the values of rows that the planner then blocked.
	if err == nil && f.gate.Blocked > blocked && len(done.Grown) > 0 {
		done.Grown = nil
		err = f.tx.PruneVocabulary(ctx)
	}
	return r, err
}

// storeFresh adds the new rows to the file's import, and returns that. A file that adds no row has
// an import too, if it keeps other rows from being deleted or shows days without sales.
func (f *fileWriter) storeFresh(ctx context.Context, p *planner) (*engine.ImportRecord, error) {
	staged := f.file.to.Import
	if p.earlier != nil {
		defer f.tx.DropImport(staged.ID)
		return f.addToEarlier(ctx, p)
	}
	if p.fresh+p.pairs+len(p.removed) == 0 && !(f.filtered && staged.Days != nil) {
		f.tx.DropImport(staged.ID)
		return nil, nil
	}
	if kept, err := p.keepStaged(&f.file); kept || err != nil {
		return staged, err
	}
	// Copying the new rows into full blocks avoids the many small ones that deleting the others
	// would leave.
	defer f.tx.DropImport(staged.ID)
	to := f.file.newCopy()
	return to.Import, p.appendFresh(ctx, to, func(_ int, m *engine.Meta) engine.Part {
		return m.Part
	})
}

// addToEarlier adds rows to the earlier import of the same file, in the splits that they had there.
// Rows that were lost to damage also get their first arrival again, and no second privacy budget.
func (f *fileWriter) addToEarlier(ctx context.Context, p *planner) (*engine.ImportRecord, error) {
	if p.fresh+p.replacements+len(p.removed) == 0 && !p.adopted &&
		!f.src.hasNewSettings(p.earlier) {
		return nil, nil
	}
	to := f.tx.AppendTo(p.earlier.ID)
	r := to.Import
	r.Source = f.file.to.Import.Source
	r.Sourced = true
	r.Skipped = f.file.to.Import.Skipped
	r.Days = f.file.to.Import.Days
	if f.src.hasNewSettings(r) {
		r.ReadSettings = f.src.readSettings()
	}
	r.Zone = cmp.Or(r.Zone, f.src.readSettings().Zone)
	r.Clocks = cmp.Or(r.Clocks, f.src.readSettings().Clocks)
	if r.Lost > 0 && p.index == nil {
		to.Now = r.Time.Unix()
	}
	r.Lost = 0
	to.Report = f.file.to.Report
	number := f.file.numbers()
	return r, p.appendFresh(ctx, to, func(n int, _ *engine.Meta) engine.Part {
		return r.PartOf(number(n))
	})
}

// save records the import in the table's log, and commits. r may be nil.
func (f *fileWriter) save(p *planner, r *engine.ImportRecord, done *Imported) error {
	read := done.Skipped
	digest := f.file.to.Import.Digest
	unchanged := done.Added+done.Replaced+done.Removed+done.Erased == 0 && !p.report.HasChanges()
	// A file that changes nothing teaches nothing about the format, unless the user gave options.
	if unchanged && f.src.readSettings().Settings == "" {
		read.Dialect = nil
		done.Skipped.Notes = nil
	}
	switch {
	case unchanged && p.earlier != nil:
		*done = Imported{Already: true, Unchanged: done.Unchanged,
			Skipped: validate.Skipped{Notes: done.Skipped.Notes}}
		r = cmp.Or(r, p.earlier)
	case unchanged:
		f.saveWarnings(r)
		f.tx.LogIdleFile(f.src.Name, digest, f.file.read > 0)
	default:
		f.saveWarnings(r)
		f.tx.LogFile(digest)
	}
	if err := saveDialect(f.tx, read); err != nil {
		return err
	}
	if !f.tx.IsEmpty() {
		if err := f.tx.Commit(); err != nil {
			return err
		}
	}
	if r != nil {
		done.Import = r.Import
	}
	return nil
}
