package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// ErrRepeatedKey is wrapped by the error about a file or batch in which two rows have the same key.
var ErrRepeatedKey = errors.New("two rows have the same key")

// upsert merges incoming rows into a table that has a key column. It sorts the rows by key to look
// them up in the index. It then sorts the matches by block to compare them with the stored rows.
// Each index page and each block is therefore read only once, and memory use is one bit per row.
//
// A changed row is replaced in place. It stays in the same import and split, and keeps the day on
// which it was first seen. Its arrival time is reset, because the row may now have a timestamp that
// is later than its old arrival time. Such a timestamp would be treated as being in the future, and
// the row would expire early. An event is never replaced; see completeEvent.
type upsert struct {
	tx     *table.Tx
	name   string        // file name, for error messages
	keys   *schemas.Keys // nil if mergeLines pairs the rows; all keys are then zero
	hasher *rowHasher
	times  forget.Times
	// `visitors` tells which events are guests'.
	visitors forget.Visitors
	// `histories` locates the history columns, which hold sequences of ids copied from earlier
	// rows. These columns are cleared before a row is stored. Otherwise they would keep copies of
	// values from rows that are later replaced.
	histories    *forget.Histories
	index        *table.KeyIndex // the table's key index; nil until match opens it
	absent       absentSets
	timeChanges  timeChanges
	reusedGroups []validate.Warning // see linePairs.validateGroups
	// The `changed` field collects, for validation, the numeric values that a file adds or
	// replaces. It is nil if the rows come from a batch instead of a file.
	changed changedValues
	review  *validate.Review    // validation of the incoming rows; may be nil
	report  *engine.LabelReport // nil if no row can wait

	// The `corrections` field tracks replaced rows, so that a validation warning can be cleared
	// once the rows that caused it are corrected. upsert.match initialises the field.
	corrections corrections
	now         int64 // Unix time at which the comparison started

	// row returns incoming row n, counting from 0. The result is valid until the next call. Access
	// in ascending order is fast.
	row func(n int) (schemas.Row, error)
	// `replaced` is an optional callback. It is called whenever a stored row is overwritten.
	replaced func(before, after schemas.Row, wasHidden bool)
	// `place` is an optional function for an input that consists of several files (see
	// readers.CSV). Given a line number in the whole input, it returns the file's name and the line
	// number within that file.
	place *func(line int) (part string, own int)
	// onlyAdds is true if stored rows must not be replaced, which is the case when a batch is
	// retried. An incoming row that the table already has is then counted as unchanged, even if its
	// values differ.
	onlyAdds bool

	// byKey holds one record per incoming row, sorted by the row's key. Each record has the key,
	// the row number, a hash of the row's values and the line number. Its last field identifies the
	// columns that the row lacks; see absentSets.
	byKey   *sorter.Sorter
	matched []uint64 // one bit per incoming row, set if the table has the row
	// `returning` lists the incoming rows that the table once had but has since removed. Their keys
	// are still in the index, so these rows regain their original first-seen time. Each record is
	// (row number, 0, first-seen time).
	returning *sorter.Sorter
	pending   []replacement
	counts    struct{ replaced, unchanged, recognised int }
}

func newUpsert(tx *table.Tx, src *Source, report *engine.LabelReport) *upsert {
	return &upsert{tx: tx, name: src.Name, review: src.CSV.Review, report: report,
		keys: schemas.NewKeys(tx.Schema()), byKey: tx.NewSorter(),
		times: forget.TimesOf(tx.Schema()), histories: forget.HistoriesOf(tx.Schema()),
		timeChanges: newTimeChanges(tx.Schema(), tx.Shape()),
		absent:      absentSets{shape: tx.Shape(), schema: tx.Schema()},
		returning:   tx.NewSorter(),
		visitors:    forget.VisitorsOf(tx.Schema()),
		hasher:      newRowHasher(tx.Schema(), func(*schemas.Column) bool { return true })}
}

func (u *upsert) close() {
	u.byKey.Close()
	u.returning.Close()
	if u.index != nil {
		u.index.Close()
	}
}

// unlabelledBit marks an incoming row without a label. It is stored with the number of the row's
// absent columns, which is at most maxAbsentSets.
const unlabelledBit = 1 << 15

// add registers the next incoming row for the merge, and returns the row's key. It also clears the
// row's history columns, which hold sequences of ids derived from earlier rows. The argument
// `absent` lists the columns that the row lacks.
func (u *upsert) add(line int, row schemas.Row, absent []int) (keyindex.Key, error) {
	key, ok := keyindex.Key{}, true
	if u.keys != nil {
		key, ok = table.RowKey(u.keys, row)
	}
	if !ok {
		return key, errors.New("the key is missing")
	}
	u.histories.Empty(row)
	n := u.byKey.Len()
	if n%64 == 0 {
		u.matched = append(u.matched, 0)
	}
	r := table.KeyRecord(key, n, u.hasher.hash(row)[0], uint64(line))
	r[4] = uint64(u.absent.number(absent))
	if u.report != nil && !u.report.Labelled(row) {
		r[4] |= unlabelledBit
	}
	return key, u.byKey.Add(r)
}

func (u *upsert) isMatched(n int) bool { return u.matched[n/64]>>(n%64)&1 != 0 }
func (u *upsert) setMatched(n int)     { u.matched[n/64] |= 1 << (n % 64) }

// newRows returns the number of incoming rows that the table does not have yet.
func (u *upsert) newRows() int {
	return u.byKey.Len() - u.counts.replaced - u.counts.unchanged - u.counts.recognised
}

// match finds the incoming rows that the table already has, and replaces those that changed. The
// transaction must hold the lock.
func (u *upsert) match(ctx context.Context) (err error) {
	if u.index, err = u.tx.OpenKeyIndex(ctx); err != nil {
		return err
	}
	u.corrections, u.now = newCorrections(u.tx), u.tx.Now().Unix()
	// Collect the incoming rows whose keys are already in the index. Sort them by the block that
	// holds the matching stored row. Each sort record holds:
	//
	//   - the block's number
	//   - the row's key and row number, packed into two fields
	//   - a hash of the row's values
	//   - the time at which the key was first seen, and a number that identifies the columns that
	//     the row lacks, packed into one field
	known := u.tx.NewSorter()
	defer known.Close()
	if err := u.lookUp(known); err != nil {
		return err
	}
	var group []sorter.Record
	var rows engine.Rows
	err = known.Each(func(r *sorter.Record) (err error) {
		if len(group) > 0 && group[0][0] != r[0] {
			err, group = errors.Join(ctx.Err(), u.compare(group, &rows)), group[:0]
		}
		group = append(group, *r)
		return err
	})
	if err == nil && len(group) > 0 {
		err = u.compare(group, &rows)
	}
	if err != nil {
		return err
	}
	return u.replace(false)
}

// lookUp finds the incoming rows whose keys are in the index, and adds them to `known`. It returns
// an error if two incoming rows have the same key.
func (u *upsert) lookUp(known *sorter.Sorter) error {
	var last sorter.Record
	var lines [2]uint64 // lines of the first duplicate pair in the file
	seen, repeats := 0, 0
	err := u.byKey.Each(func(r *sorter.Record) error {
		key, _ := table.SplitKey(r[0], r[1])
		if before, _ := table.SplitKey(last[0], last[1]); seen > 0 && key == before {
			pair := [2]uint64{min(last[3], r[3]), max(last[3], r[3])}
			if repeats++; repeats == 1 || pair[1] < lines[1] {
				lines = pair
			}
		}
		last, seen = *r, seen+1
		if repeats > 0 {
			return nil
		}
		e, found, err := u.index.Find(key)
		if !found {
			return err
		}
		return known.Add(sorter.Record{e.Place, r[0], r[1], r[2], uint64(e.First)<<16 | r[4]})
	})
	if err != nil || repeats == 0 {
		return err
	}
	return usererr.WithKind(fmt.Errorf("%s: %s have the same key (%s); %s an earlier key; %s",
		u.name,
		twoLines(u.place, lines), strings.Join(u.index.Columns, ", "),
		format.Plural(fmt.Sprint(repeats), "row in total repeats", "rows in total repeat"),
		u.repeatedKeyHint()), ErrRepeatedKey)
}

// repeatedKeyHint returns the hint for the error about duplicate keys. The usual hint is to add
// another key column. If the key values seem to have been rounded, the hint says so instead.
// Another key column would only hide the rounding.
func (u *upsert) repeatedKeyHint() string {
	for _, d := range cmp.Or(u.review, &validate.Review{}).Warned {
		if d.Kind == validate.Rounded && slices.Contains(u.index.Columns, d.Column) {
			return fmt.Sprintf("column %s: %s; %s", d.Column, d.Message, d.Hint)
		}
	}
	return "set key: true on another column that distinguishes these rows, or remove the duplicates"
}

// compare compares the incoming rows in `group` with the stored rows that have the same keys. It
// schedules the changed rows for replacement. `group` must be sorted by key, and all of its stored
// rows must be in the same block.
func (u *upsert) compare(group []sorter.Record, rows *engine.Rows) error {
	place := group[0][0]
	err := u.tx.Read(place, rows)
	if err != nil && !errors.Is(err, engine.ErrNoBlock) {
		return err
	}
	confirmed := false
	for i := 0; err == nil && i < rows.Len(); i++ {
		key, ok := table.RowKey(u.keys, rows.Row(i))
		at := sort.Search(len(group), func(k int) bool { return group[k][1] >= key.High })
		for ; ok && at < len(group) && group[at][1] == key.High; at++ {
			arriving, n := table.SplitKey(group[at][1], group[at][2])
			if arriving != key || u.isMatched(n) {
				continue
			}
			confirmed = u.compareRow(rows, i, n, group[at][3], group[at][4]) || confirmed
		}
	}
	if confirmed {
		if err := u.tx.Rewrite(rows); err != nil {
			return err
		}
	}
	for _, r := range group {
		if _, n := table.SplitKey(r[1], r[2]); !u.isMatched(n) {
			first := uint64(int64(r[4]) >> 16)
			if err := u.returning.Add(sorter.Record{uint64(n), 0, first}); err != nil {
				return err
			}
		}
	}
	if !u.full() {
		return nil
	}
	return u.replace(false)
}

// compareRow matches incoming row n with stored row i, and schedules a replacement if they differ.
// `hash` and `lacks` are from the row's record in byKey. It reports whether it changed rows.Meta.
func (u *upsert) compareRow(rows *engine.Rows, i, n int, hash, lacks uint64) (confirmed bool) {
	u.setMatched(n)
	absent, unlabelled := uint16(lacks&^unlabelledBit), lacks&unlabelledBit != 0
	// An empty label never overwrites a stored one, which may come from feedback.
	keepsLabel := unlabelled && u.report.Labelled(rows.Row(i))
	stored := u.absent.without(absent, rows.Row(i))
	if keepsLabel {
		stored = slices.Clone(stored)
		stored[u.tx.Schema().LabelPlace()] = math.NaN()
	}
	equal := u.hasher.hash(stored)[0] == hash
	switch {
	case u.onlyAdds, keepsLabel && equal:
		u.counts.unchanged++
	case equal && !u.revives(rows, i):
		u.counts.unchanged++
		confirmed = u.report.Repeat(rows.Row(i), &rows.Meta[i], u.now)
	default:
		u.counts.replaced++
		u.pending = append(u.pending,
			replacement{place: rows.Place(), i: i, n: n, absent: absent, keepsLabel: keepsLabel})
	}
	return confirmed
}

// revives reports whether importing an expired row again makes it usable. This is true for a row
// without a timestamp and for a guest's event, because the age of such a row is measured from its
// arrival. The import restarts the row's retention period.
func (u *upsert) revives(rows *engine.Rows, i int) bool {
	m := &rows.Meta[i]
	if m.Hidden&table.HiddenExpired == 0 {
		return false
	}
	_, dated := u.times.Of(rows.Row(i), m.Arrived)
	return !dated || u.visitors.Guest(rows.Row(i))
}

// replacement pairs an incoming row with the stored row that it will overwrite. The incoming row
// has number `n`. The stored row is at index `i` of the block that `place` identifies.
type replacement struct {
	place  uint64
	i, n   int
	row    schemas.Row
	absent uint16 // identifies the columns that the incoming row lacks; see absentSets
	// keepsLabel is true if only the stored row has a label. The label is then not reported again.
	keepsLabel bool
}

// full reports whether the rows of the pending replacements would use about 4 MiB or more.
func (u *upsert) full() bool { return len(u.pending)*(u.tx.Shape().Width()+6) >= 1<<19 }

// replace overwrites stored rows with the incoming rows listed in u.pending. `newKeys` is true if
// the stored rows are receiving key values for the first time. In that case, the keys are added to
// the index, and the rows keep their arrival times.
func (u *upsert) replace(newKeys bool) error {
	all, now, label := u.pending, u.tx.Now().Unix(), u.tx.Schema().LabelPlace()
	slices.SortFunc(all, func(a, b replacement) int { return cmp.Compare(a.n, b.n) })
	for i := range all {
		row, err := u.row(all[i].n)
		if err != nil {
			return err
		}
		all[i].row = slices.Clone(row)
	}
	slices.SortFunc(all, func(a, b replacement) int { return cmp.Compare(a.place, b.place) })
	var rows engine.Rows
	events, erased := !newKeys && schemas.IsEventLog(u.tx.Schema()), u.tx.Erased()
	for len(all) > 0 {
		place, changed := all[0].place, false
		err := u.tx.Read(place, &rows)
		for ; err == nil && len(all) > 0 && all[0].place == place; all = all[1:] {
			r := &all[0]
			if events && !u.completeEvent(r.row, &rows, r.i, erased) {
				u.counts.replaced--
				u.counts.unchanged++
				continue
			}
			changed = true
			u.absent.fill(r.absent, r.row, rows.Row(r.i))
			if r.keepsLabel {
				r.row[label] = rows.Row(r.i)[label]
			}
			if !u.mayHaveFilledTimes(place) {
				u.timeChanges.observe(r.n, rows.Row(r.i), r.row)
			}
			u.changed.replace(r.n, rows.Row(r.i), r.row)
			u.corrections.observe(place, rows.Row(r.i), r.row)
			if u.replaced != nil {
				u.replaced(slices.Clone(rows.Row(r.i)), r.row, rows.Meta[r.i].Hidden != 0)
			}
			m := &rows.Meta[r.i]
			switch {
			case newKeys:
				key, _ := table.RowKey(u.keys, r.row)
				err = u.index.Note(key, place, m.FirstSeen)
				u.report.Repeat(r.row, m, now)
			case events:
				if u.revives(&rows, r.i) {
					m.Arrived, m.Hidden = now, m.Hidden&^table.HiddenExpired
				}
			case r.keepsLabel:
				m.Waiting = m.Waiting || !u.report.Mature(r.row, m.Arrived)
			default:
				m.Arrived, m.Hidden = now, 0
				u.report.Replace(rows.Row(r.i), r.row, m, label)
			}
			copy(rows.Row(r.i), r.row)
		}
		if err == nil && changed {
			err = u.tx.Rewrite(&rows)
		}
		if err != nil {
			return err
		}
	}
	clear(u.pending)
	u.pending = u.pending[:0]
	return nil
}

// mayHaveFilledTimes reports whether a block holds feedback under a label delay. Its times may be
// those of the predictions, which an export rightly corrects.
func (u *upsert) mayHaveFilledTimes(place uint64) bool {
	if u.report == nil || !u.report.Delayed() {
		return false
	}
	id := u.tx.Block(place).ImportID
	return slices.ContainsFunc(u.tx.Imports(),
		func(r *engine.ImportRecord) bool { return r.Feedback && r.ID == id })
}

// appendNewRows appends the rows that the table does not have yet, and flushes the index.
func (u *upsert) appendNewRows(ctx context.Context, a *engine.Appender) error {
	next := 0
	// addUpTo appends the new rows up to and including row number `end`. The parameter `first`
	// applies only to row `end`. It is the time at which that row's key was first seen, or 0 for a
	// new key.
	addUpTo := func(end int, first int64) error {
		for ; next <= end; next++ {
			if u.isMatched(next) {
				continue
			}
			row, err := u.row(next)
			if err == nil && !u.mostlyNew() {
				u.changed.add(next, row)
			}
			if err == nil {
				_, err = u.index.Append(a, row, engine.Meta{FirstSeen: onlyFor(next == end, first)})
			}
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
		}
		return nil
	}
	err := u.returning.Each(func(r *sorter.Record) error { return addUpTo(int(r[0]), int64(r[2])) })
	if err == nil {
		err = addUpTo(u.byKey.Len()-1, 0)
	}
	if err != nil {
		return err
	}
	return u.index.Flush()
}

func onlyFor(wanted bool, x int64) int64 {
	if wanted {
		return x
	}
	return 0
}

// mergeFile merges a staged file into the table. It returns the import that holds the new rows, or
// nil if there are no new rows. The transaction must hold the edit lock.
func (u *upsert) mergeFile(
	ctx context.Context, file *stagedRows, done *Imported,
) (*engine.ImportRecord, error) {
	tx, staged := u.tx, file.to
	u.row = file.row
	if err := u.match(ctx); err != nil {
		return nil, err
	}
	copies, err := u.backfillKeys(ctx, done.Skipped.Absent)
	if err != nil {
		return nil, err
	}
	done.Added, done.Replaced, done.Unchanged, done.Recognised = u.newRows(), u.counts.replaced,
		u.counts.unchanged, u.counts.recognised
	if copies += u.index.Copies; copies > 0 {
		done.Overlap = fmt.Sprintf("%s stored more than once before the key %s was added to the table, "+
			"and the duplicates are still in use; delete the earlier imports, then import their files again",
			format.Plural(fmt.Sprint(copies), "row was", "rows were"),
			strings.Join(u.index.Columns, ", "))
	}
	if u.newRows() == 0 {
		tx.DropImport(staged.Import.ID)
		return nil, u.index.Flush()
	}
	switch first, err := u.index.FirstSeenOfNew(staged.Now); {
	case err != nil:
		return nil, err
	case u.newRows() == file.rows && u.returning.Len() == 0 && first == staged.Now:
		return staged.Import, u.indexAll(file)
	}
	// The staged blocks cannot be stored unchanged, for example because they contain rows that the
	// table already has. Copy the new rows into new, full blocks. This avoids the many small blocks
	// that could result from deleting rows in place.
	a := file.newCopy()
	err = u.appendNewRows(ctx, a)
	tx.DropImport(staged.Import.ID)
	return a.Import, err
}

// indexAll adds all keys of a file to the index. The keys must all be new.
func (u *upsert) indexAll(file *stagedRows) error {
	return u.index.Add(file.rows, func(add func(keyindex.Entry) error) error {
		return u.byKey.Each(func(r *sorter.Record) error {
			key, n := table.SplitKey(r[0], r[1])
			place, _ := file.find(n)
			return add(keyindex.Entry{Key: key, Place: place, First: file.to.Now})
		})
	})
}
