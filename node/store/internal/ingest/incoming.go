package ingest

import (
	"math"
	"slices"
	"sort"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// incoming holds what the planner knows of a file or batch.
type incoming struct {
	// count is the number of admitted rows. They are numbered from 0.
	count int
	// row returns an admitted row, which is valid until the next call. Ascending access is fast.
	row func(n int) (schemas.Row, *engine.Meta, error)

	// reversed is true if row 0 is the file's last. lineRuns and lacks stay in file order.
	reversed bool
	lineRuns []lineRun
	absent   absentSets
	lacks    []uint16 // by row: its number in `absent`; shorter if the last rows lack nothing

	// witnesses holds the valid rows that are not stored: those without an outcome, and those of
	// erased customers. They show that the file does not lack their stored versions. It may be nil.
	witnesses *stagedRows
	blocked   bitset // the witnesses that a tombstone blocked
	unread    unreadRows
	period    period
}

// lineRun starts a run of rows on consecutive lines.
type lineRun struct{ row, line int }

// note registers the next admitted row, given its line and the columns that it lacks.
func (in *incoming) note(line int, absent []int) {
	if in.count == 0 || in.lineOf(in.count) != line {
		in.lineRuns = append(in.lineRuns, lineRun{in.count, line})
	}
	if number := in.absent.number(absent); number != 0 {
		in.lacks = append(in.lacks, make([]uint16, in.count-len(in.lacks))...)
		in.lacks = append(in.lacks, number)
	}
	in.count++
}

// noted returns the number that row n had when it was noted.
func (in *incoming) noted(n int) int {
	if in.reversed && n < in.count {
		return in.count - 1 - n
	}
	return n
}

// lineOf returns the line of row n.
func (in *incoming) lineOf(n int) int {
	n = in.noted(n)
	k := len(in.lineRuns) - 1
	if in.lineRuns[k].row > n {
		k = sort.Search(k, func(k int) bool { return in.lineRuns[k].row > n }) - 1
	}
	return in.lineRuns[k].line + n - in.lineRuns[k].row
}

// fillAbsent copies the stored values of the columns that row n lacks.
func (in *incoming) fillAbsent(n int, row, stored schemas.Row) {
	if n = in.noted(n); n < len(in.lacks) {
		in.absent.fill(in.lacks[n], row, stored)
	}
}

// total returns the number of admitted rows and witnesses. The witnesses are numbered last.
func (in *incoming) total() int {
	if in.witnesses == nil {
		return in.count
	}
	return in.count + in.witnesses.rows
}

func (in *incoming) isBlocked(n int) bool { return n >= in.count && in.blocked.has(n-in.count) }

// line returns an admitted row or a witness, which is valid until the next call.
func (in *incoming) line(n int) (records.Line, error) {
	read := in.row
	if n >= in.count {
		read = in.witnesses.row
		n -= in.count
	}
	row, m, err := read(n)
	if err != nil {
		return records.Line{}, err
	}
	return records.Line{Row: row, Aliases: m.Aliases}, nil
}

// period is the range of a file's times, as records.Layout.Time gives them.
type period struct {
	dated       bool // false until a row has a time
	first, last float64
}

func (p *period) add(l *records.Layout, row schemas.Row) {
	if at, dated := l.Time(row); dated {
		p.extend(at)
	}
}

func (p *period) extend(at float64) {
	if !p.dated {
		*p = period{true, at, at}
	}
	p.first = min(p.first, at)
	p.last = max(p.last, at)
}

func (p period) contains(at float64) bool { return p.first <= at && at <= p.last }

// unreadRows identifies the records that have a skipped bad row. Their stored lines are never
// removed, because the bad row may be any of them.
type unreadRows struct {
	numbers map[uint64]bool // by records.Layout.Number
	days    map[int64]bool  // of the rows without a readable number
	unknown bool            // whether a row has neither
}

func (u *unreadRows) add(l *records.Layout, row schemas.Row) {
	if u.numbers == nil {
		u.numbers = map[uint64]bool{}
		u.days = map[int64]bool{}
	}
	number, numbered := l.Number(row)
	at, dated := l.Time(row)
	switch {
	case numbered:
		u.numbers[number] = true
	case dated:
		u.days[l.Day(at)] = true
	default:
		u.unknown = true
	}
}

// mayInclude reports whether a skipped row may be a version of a stored row.
func (u *unreadRows) mayInclude(l *records.Layout, row schemas.Row) bool {
	if u.numbers == nil || u.unknown {
		return u.unknown
	}
	number, numbered := l.Number(row)
	at, dated := l.Time(row)
	return numbered && u.numbers[number] || dated && u.days[l.Day(at)]
}

// omit handles a row of the file that the reader does not deliver.
func (f *fileWriter) omit(row schemas.Row, why readers.Omission) error {
	f.clock.convert(row)
	if why == readers.OmittedBad {
		f.in.unread.add(f.layout, row)
		return nil
	}
	if why == readers.OmittedFiltered {
		f.days.Add(row) // an open row awaits its quantity, so its day is not known to have no sales
		f.filtered = true
		f.in.period.add(f.layout, row)
		return nil
	}
	return f.addWitness(row, false)
}

// addWitness keeps a row that is not stored in a temporary import, which is never committed.
func (f *fileWriter) addWitness(row schemas.Row, blocked bool) error {
	if f.gate.IsExpired(row) {
		return nil
	}
	f.in.period.add(f.layout, row)
	if len(f.tx.Base().Blocks) == 0 && !blocked {
		return nil
	}
	row = withoutNewWords(f.baseSchema, f.tx.Shape(), row)
	if row == nil {
		return nil
	}
	if f.in.witnesses == nil {
		f.in.witnesses = &stagedRows{tx: f.tx,
			to: f.tx.NewImport(f.src.Name, engine.DefaultShares())}
	}
	if blocked {
		f.in.blocked.add(f.in.witnesses.rows)
	}
	return f.in.witnesses.addUnchecked(row,
		engine.Meta{Part: engine.Held, Aliases: f.src.aliases()})
}

// withoutNewWords prepares a witness, which must not extend the schema's lists. A value that the
// table's schema does not list becomes one that equals no stored value. The result is nil if such a
// value identifies the row or its customer, because no stored row can then be a version of it.
func withoutNewWords(s *schemas.Schema, sh *engine.Shape, row schemas.Row) schemas.Row {
	for i := range s.Columns {
		c := &s.Columns[i]
		at := sh.Columns[c.Name][0]
		if len(c.Categories) == 0 || c.Kind == schemas.Sequence || math.IsNaN(row[at]) {
			continue
		}
		if _, listed := schemas.WordOf(c, row[at]); listed {
			continue
		}
		if c.Key || c.Owner {
			return nil
		}
		row = slices.Clone(row)
		row[at] = -1
	}
	return row
}
