package ingest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
)

// The reasons for which an import refuses a file that it could read. The errors give counts and
// name the earlier file, but hold no values.
var (
	// ErrUndeclared means that the result depends on what the source's files hold. Source.Exports
	// settles it.
	ErrUndeclared = errors.New("it is not known what the exports of this source hold")
	// ErrOtherSource means that the file contradicts the stored rows, as another till's file would.
	// Source.System or Source.Replace settles it.
	ErrOtherSource = errors.New("the file seems to come from another source")
	// ErrUnnamedSource means that the table's other files name their sources. Source.System settles
	// it.
	ErrUnnamedSource = errors.New("the file's source is not named")
	// ErrOlderFile means that the file is older than the table, and would undo later changes.
	// Source.Replace settles it.
	ErrOlderFile = errors.New("the file is older than the stored rows")
	// ErrOverlap means that the file overlaps stored rows without ids in a way that only a key
	// could settle.
	ErrOverlap = errors.New("the file overlaps rows that have no key")
)

// minRepeatedRows is the number of rows that a file must repeat, without lacking any, to cast doubt
// on a remembered declaration that all rows are new. Fewer may be equal by chance.
const minRepeatedRows = 10

// checkDeclaredRows refuses a file that seems to repeat stored rows without ids, although the
// source's files were declared to hold only new rows.
func (p *planner) checkDeclaredRows(ctx context.Context) error {
	if p.exports != records.Rows || p.src.Exports != "" || p.src.Replace || p.src.batch ||
		p.earlier != nil || p.layout.Kind().HasID() || p.topLevel() == byPixels {
		return nil
	}
	// Match as if nothing had been declared, and discard the result.
	trial := *p
	trial.exports = ""
	trial.matches = p.newMatches()
	defer trial.matches.close()
	if err := trial.match(ctx, false); err != nil {
		return err
	}
	if len(trial.lacked) > 0 || trial.sourcedPairs < minRepeatedRows {
		return nil
	}
	return p.refuse(ErrUndeclared, "repeats %s of %s, although this source's files were declared "+
		"to hold only new rows", format.Count(trial.sourcedPairs, "row"), p.filesOf(trial.paired))
}

// check refuses a file whose meaning is not clear. It follows the order of
// docs/reference/imports.md.
func (p *planner) check(ctx context.Context) error {
	if p.src.batch {
		return nil
	}
	if err := p.checkSameRows(); err != nil {
		return err
	}
	if err := p.checkOverlap(); err != nil || p.onlyAdds || p.repeat || p.src.Replace {
		return err
	}
	if len(p.otherSales) > 0 {
		return p.refuse(ErrOtherSource, "has other sales than %s under the same numbers: in %s, "+
			"at least two of the time, the customer and most values differ",
			p.filesOf(p.otherSales),
			format.Count(p.otherSales.count(), "row"))
	}
	if err := p.checkDeclared(ctx); err != nil {
		return err
	}
	removed := p.removed.count()
	if contradicted := removed + p.contradicted.count(); 2*contradicted > removed+p.pairs {
		return p.refuse(ErrOtherSource,
			"would remove or contradict %d of the %s that it meets in %s",
			contradicted, format.Count(removed+p.pairs, "row"),
			p.filesOf(p.removed, p.contradicted))
	}
	return p.checkNotOlder(ctx)
}

// checkOverlap refuses the overlaps that rows without ids cannot settle.
func (p *planner) checkOverlap() error {
	if p.ambiguous != nil {
		return p.refuse(ErrOverlap, "repeats a part of %s, but equal rows are too common to tell "+
			"which rows are new; export only new rows, or all of them", p.ambiguous.File)
	}
	changes := p.corrected.count() + p.lacked.count()
	if p.src.OnlyEqualOverlaps && !p.layout.Kind().HasID() && !p.onlyAdds && p.pairs > 0 &&
		changes > 0 {
		return p.refuse(ErrOverlap, "changes or lacks %s of %s; without a key, the node's privacy "+
			"policy allows only overlaps of equal rows", format.Count(changes, "row"),
			p.filesOf(p.corrected, p.lacked))
	}
	return nil
}

// checkDeclared refuses a file whose result depends on what the source's files hold, until the
// owner has said that.
func (p *planner) checkDeclared(ctx context.Context) error {
	if p.declared != "" {
		return nil
	}
	// Without times, a file that repeats no row has no period in common with the table.
	if len(p.lacked) > 0 && (p.layout.HasTime() || p.pairs > 0) {
		when := ""
		if p.layout.HasTime() {
			when = " for the same days"
		}
		return p.refuse(ErrUndeclared, "lacks %s that %s had%s", p.lackedText(),
			p.filesOf(p.lacked), when)
	}
	// Without times, a group may as well be a patient or a branch, whose later rows are new.
	if changed := p.corrected.count() + p.removed.count(); p.topLevel() == undatedOrder &&
		changed > 0 {
		return p.refuse(ErrUndeclared, "would replace %s of the same groups in %s; without a key "+
			"or a time, its rows may be corrections or further rows", format.Count(changed, "row"),
			p.filesOf(p.corrected, p.removed))
	}
	// The afternoon's sales may equal the morning's by chance.
	if p.layout.Kind() != records.Day || p.sourcedPairs == 0 || p.fresh == 0 {
		return nil
	}
	newest, err := p.newestTime(ctx)
	if err != nil || math.IsInf(newest, -1) ||
		p.layout.Day(newest) != p.layout.Day(p.in.period.last) {
		return err
	}
	return p.refuse(ErrUndeclared, "ends on the same day as the table, and %d of its %s equal "+
		"those of %s; without ids, they may be the same sales or further ones", p.sourcedPairs,
		format.Count(p.in.count, "row"), p.filesOf(p.paired))
}

func (p *planner) lackedText() string {
	if p.layout.Kind() == records.Order && !p.lacksLines {
		return format.Count(p.lackedRecords, "order")
	}
	return format.Count(p.lacked.count(), "row")
}

// checkNotOlder refuses a file that ends before the table does, and would undo a later change.
// Files that hold only changes may end on any day.
func (p *planner) checkNotOlder(ctx context.Context) error {
	if !p.in.period.dated || p.exports != "" && p.exports != records.Complete {
		return nil
	}
	// A new row between repeated ones is probably one that a later file has removed.
	revived := 0
	repeated := p.pairedTimes
	var err error
	if repeated.first < repeated.last {
		err = p.eachFresh(func(_ int, row schemas.Row, _ *engine.Meta) error {
			if at, dated := p.layout.Time(row); dated && repeated.first < at && at < repeated.last {
				revived++
			}
			return nil
		})
	}
	changes := p.removed.count() + p.undone.count() + revived
	if err != nil || changes == 0 {
		return err
	}
	newest, err := p.newestTime(ctx)
	if err != nil || newest <= p.in.period.last {
		return err
	}
	return p.refuse(ErrOlderFile, "ends before the table's newest rows, and would remove, change "+
		"or bring back %s among those of %s", format.Count(changes, "row"),
		p.filesOf(p.removed, p.undone, p.paired))
}

// newestTime returns the time of the source's newest row from a file, if that is on the file's last
// day. Otherwise it returns some time of a later day if there is one, or else an earlier time or
// -Inf. A row that is dated after tomorrow does not count, so that one wrong date does not make
// every file look old.
func (p *planner) newestTime(ctx context.Context) (float64, error) {
	const day = records.LongestDay
	last := p.in.period.last
	limit := max(float64(p.now+day), last)
	newest := math.Inf(-1)
	errLater := errors.New("a later day was found")
	blocks := slices.DeleteFunc(slices.Clone(p.tx.Base().Blocks),
		func(b *engine.Block) bool { return !b.Times().MayOverlap(last-day, limit) })
	slices.Reverse(blocks)
	err := p.eachStored(ctx, blocks, func(_ *engine.Block, row *storedRow) error {
		at, dated := p.layout.Time(row.Row)
		if !dated || row.posted || at > limit {
			return nil
		}
		newest = max(newest, at)
		if p.layout.Day(at) > p.layout.Day(last) {
			return errLater
		}
		return nil
	})
	if errors.Is(err, errLater) {
		err = nil
	}
	return newest, err
}

// filesOf names the newest file that contained the rows of the first set that has any.
func (p *planner) filesOf(sets ...rowSet) string {
	st := p.tx.Base()
	files := map[uint64]bool{}
	var newest uint64
	for _, set := range sets {
		for place := range placesOf(set) {
			b := st.Block(place)
			own := st.Import(b.ImportID)
			i := 0
			for origin, n := range b.Origins() {
				for end := i + n; i < end; i++ {
					if set[place].has(i) {
						last := p.provenanceOf(origin, own).last
						files[last] = true
						newest = max(newest, last)
						i = end - 1
					}
				}
			}
		}
		if len(files) > 0 {
			break
		}
	}
	r := st.FindImport(func(r *engine.ImportRecord) bool { return r.Order == newest })
	if r == nil {
		return "earlier files"
	}
	name := r.File
	if name == p.src.Name {
		name += " of " + r.Time.UTC().Format(time.DateOnly)
	}
	if len(files) > 1 {
		name += " and " + format.Count(len(files)-1, "earlier file")
	}
	return name
}

func (p *planner) refuse(kind error, text string, args ...any) error {
	return usererr.WithKind(fmt.Errorf("%s %s", p.src.Name, fmt.Sprintf(text, args...)), kind)
}
