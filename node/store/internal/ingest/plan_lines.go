package ingest

import (
	"cmp"
	"context"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// line is the sort record of a stored or incoming row. The lines of a record sort together, and
// equal rows among them are adjacent.
type line sorter.Record

// The fields of a line.
const (
	// lineRecord identifies the record. Its top bits are the day, if the record has one, so that
	// rows are visited in about the order in which they are stored.
	lineRecord = iota
	// lineOrder holds 32 more bits of the record, or for a day its item. 32 bits of lineValues
	// follow.
	lineOrder
	lineValues // hash of the values
	lineRow    // the rowRef or the incoming row's number, and then 16 bits of flags
	lineTime   // bits of the time; NaN if there is none
)

// The flags of a line.
const (
	isStored      = 1 << iota
	isLoose       // stored, and no file of its source has had it
	isPosted      // loose, and its time may be a little off
	isVague       // posted, and its time says little more than its day
	isSpared      // stored, and never absent from this file
	isForeign     // stored for a named source, which a batch without one meets
	lacksCustomer // the table has an owner column, and the row has no value in it
)

func (l *line) is(flag uint64) bool { return l[lineRow]&flag != 0 }
func (l *line) ref() rowRef         { return rowRef(l[lineRow] >> 16) }
func (l *line) number() int         { return int(l[lineRow] >> 16) }

func (l *line) time() (at float64, dated bool) {
	at = math.Float64frombits(l[lineTime])
	return at, !math.IsNaN(at)
}

// pass matches the stored rows of one level with the incoming rows that have no partner yet.
type pass struct {
	*planner
	level      level
	rowsAreNew bool // see planner.match
	lines      *sorter.Sorter
	// reduced ignores the ids that the stored rows of this level lack.
	reduced *records.Layout
	// repeats stands in for the records of unidentified rows. It is nil at other levels.
	repeats *repeatFinder
	// found is a Bloom filter of the incoming records. It keeps most other stored rows out of the
	// sort.
	found     bitset
	foundBits uint64
	// lower lists, by level, the blocks with rows that this pass leaves to a later one.
	lower [levels][]*engine.Block
	// strays lists the stored rows that may belong to the day before or after their own.
	strays []rowRef
	// dayOffset is 0, or the number of days by which this pass moves the strays. It then ignores all
	// other stored rows.
	dayOffset int64
}

// run compares the incoming rows with the given blocks, or for the first pass with all blocks that
// may matter. It returns the blocks for later passes.
func (s *pass) run(
	ctx context.Context, blocks []*engine.Block,
) (_ [levels][]*engine.Block, err error) {
	s.reduced = s.layout.UpTo(s.level.kind())
	s.lines = s.byKey
	if s.level != byKey {
		s.lines = s.tx.NewSorter()
		defer s.lines.Close()
	}
	choosesBlocks := blocks == nil
	if choosesBlocks {
		blocks = s.blocksOfPeriod()
	}
	if s.level == unidentified {
		if s.repeats, blocks, err = s.findRepeats(ctx, blocks); err != nil {
			return s.lower, err
		}
	}
	// Without stored rows, only keys and blocked records need the sort.
	if len(blocks) == 0 && s.level != byKey && (len(s.in.blocked) == 0 || s.level < undatedOrder) {
		return s.lower, nil
	}
	err = s.addIncoming()
	if err == nil && s.level == byKey {
		blocks, err = s.withBlocksOfKeys(blocks)
	}
	if err == nil {
		err = s.addStored(ctx, blocks)
	}
	if err == nil {
		err = s.join(ctx)
	}
	return s.lower, err
}

// blocksOfPeriod returns the blocks that may hold rows of the file's days, or rows without a time.
func (s *pass) blocksOfPeriod() []*engine.Block {
	const day = records.LongestDay
	period, st := s.in.period, s.tx.Base()
	// The key index finds the repeated keys, so other blocks matter only for the rows that the file
	// lacks, and for rows without a key.
	onlyKeyless := s.level == byKey && !s.missesAbsentRows()
	feedback := st.Feedback()
	return slices.DeleteFunc(slices.Clone(st.InOrder()), func(b *engine.Block) bool {
		if onlyKeyless && (s.src.batch ||
			b.Place > s.index.Keyless && (feedback == nil || b.ImportID != feedback.ID)) {
			return true
		}
		if period.dated && b.Times().MayOverlap(period.first-day, period.last+day) {
			return false
		}
		return !b.Times().MayBeUndated()
	})
}

// missesAbsentRows reports whether it matters if the file lacks a whole record.
func (p *planner) missesAbsentRows() bool {
	return !p.onlyAdds && !p.repeat && (p.exports == "" || p.exports == records.Complete)
}

// withBlocksOfKeys adds the blocks that hold the incoming keys.
func (s *pass) withBlocksOfKeys(blocks []*engine.Block) ([]*engine.Block, error) {
	all := s.tx.Base().InOrder()
	if len(blocks) == len(all) {
		return blocks, nil
	}
	places := map[uint64]bool{}
	for _, b := range blocks {
		places[b.Place] = true
	}
	// Loose rows share the entry of the default source.
	sources := slices.Compact(append([]records.Source{records.DefaultSource},
		s.sources.Meeting(s.source)...))
	err := s.lines.Each(func(r *sorter.Record) error {
		key, _ := table.SplitKey(r[lineRecord], r[lineOrder])
		for _, source := range sources {
			e, found, err := s.index.Find(table.IndexKey(key, source))
			if err != nil {
				return err
			}
			if found {
				places[e.Place] = true
			}
		}
		return nil
	})
	return slices.DeleteFunc(slices.Clone(all), func(b *engine.Block) bool {
		return !places[b.Place]
	}), err
}

// describe returns the line of a row at this level, as if its day were the given one. ok is false
// if the row lacks the values for that.
func (s *pass) describe(row *records.Line, day int64) (l line, ok bool) {
	var record records.Record
	switch s.level {
	case byKey:
		record = s.reduced.Of(row.Row)
	case unidentified:
		record = s.repeats.recordOf(row.Row)
	case undatedOrder, byPixels:
		record = s.reduced.OnDay(row.Row, records.NoDay)
	default:
		record = s.reduced.OnDay(row.Row, day)
	}
	at, dated := s.layout.Time(row.Row)
	if record.Kind != s.level.kind() || s.level == datedOrder && !dated {
		return l, false
	}
	if s.level == datedOrder || s.level == byDay {
		const dayBits = 20
		record.High = uint64(day)<<(64-dayBits) | record.High>>dayBits
	}
	if s.level == byDay {
		// A very large day is paired in parts, which must not separate the versions of a sale.
		item, hasItem := s.layout.ItemHash(row.Row)
		record.Low = uint32(item)
		if !hasItem {
			record.Low = uint32(int64(at))
		}
	}
	if !dated {
		at = math.NaN()
	}
	values := s.hasher.hashLine(row)
	l = line{lineRecord: record.High, lineOrder: uint64(record.Low)<<32 | values>>32,
		lineValues: values, lineTime: math.Float64bits(at)}
	if s.layout.LacksCustomer(row.Row) {
		l[lineRow] = lacksCustomer
	}
	return l, true
}

func (p *planner) dayOf(row schemas.Row) int64 {
	if at, dated := p.layout.Time(row); dated {
		return p.layout.Day(at)
	}
	return records.NoDay
}

func (s *pass) addIncoming() error {
	s.foundBits = 16 * uint64(s.in.total()+1)
	hasStored := len(s.tx.Base().Blocks) > 0
	for n := range s.in.total() {
		if s.settled.has(n) {
			continue
		}
		row, err := s.in.line(n)
		if err != nil {
			return err
		}
		l, ok := s.describe(&row, s.dayOf(row.Row))
		if !ok {
			continue
		}
		l[lineRow] |= uint64(n) << 16
		if hasStored {
			s.found.add(int(l[lineRecord] % s.foundBits))
		}
		if err := s.lines.Add(sorter.Record(l)); err != nil {
			return err
		}
	}
	return nil
}

func (s *pass) addStored(ctx context.Context, blocks []*engine.Block) error {
	return s.eachStored(ctx, blocks, func(b *engine.Block, row *storedRow) error {
		day := s.dayOf(row.Row)
		if own := s.levelOf(row.Row); own != s.level {
			if later := s.lower[own]; len(later) == 0 || later[len(later)-1] != b {
				s.lower[own] = append(later, b)
			}
			return nil
		}
		if !s.meets(row) {
			return nil
		}
		var flags uint64
		vague, mayStray := s.vagueness(row)
		if vague {
			flags = isVague
		}
		if s.dayOffset != 0 {
			if !mayStray || s.paired.has(row.ref) {
				return nil
			}
			return s.addLine(row, day+s.dayOffset, flags|isSpared)
		}
		if mayStray && s.level == byDay {
			s.strays = append(s.strays, row.ref)
		}
		if err := s.addLine(row, day, flags); err != nil {
			return err
		}
		// A row that was posted just before midnight may be exported just after it, or the reverse.
		at, dated := s.layout.Time(row.Row)
		if !row.Posted || !dated || s.level != datedOrder && s.level != byDay {
			return nil
		}
		for _, other := range []int64{s.layout.Day(at - records.Slack),
			s.layout.Day(at + records.Slack)} {
			if other == day-1 || other == day+1 {
				return s.addLine(row, other, flags|isSpared)
			}
		}
		return nil
	})
}

func (s *pass) levelOf(row schemas.Row) level {
	_, dated := s.layout.Time(row)
	return levelOf(s.layout.KindOf(row), dated)
}

// meets reports whether a stored row of the file's source may be a version of an incoming row.
func (s *pass) meets(row *storedRow) bool {
	switch {
	case s.level >= undatedOrder, s.level == byPixels:
		return true
	case s.rowsAreNew && !row.loose && !row.inSameFile:
		return false
	}
	return s.repeats == nil || s.repeats.trusts(row)
}

func (s *pass) addLine(row *storedRow, day int64, flags uint64) error {
	l, _ := s.describe(&row.Line, day)
	l[lineRow] |= uint64(row.ref)<<16 | isStored | flags
	if row.loose {
		l[lineRow] |= isLoose
	}
	if row.Posted {
		l[lineRow] |= isPosted
	}
	if s.source == records.Loose && row.source > records.DefaultSource {
		l[lineRow] |= isForeign
	}
	// A file for one split says nothing of the others.
	otherSplit := s.src.Part != "" && row.meta.Part != s.src.Part
	if otherSplit || row.meta.Hidden&table.HiddenExpired != 0 || s.leavesPeriod(l, row) ||
		s.in.unread.mayInclude(s.layout, row.Row) {
		l[lineRow] |= isSpared
	}
	mayBeLacked := s.missesAbsentRows() && !l.is(isLoose|isSpared) && s.inPeriod(&l)
	if !mayBeLacked && !s.found.has(int(l[lineRecord]%s.foundBits)) {
		return nil
	}
	return s.lines.Add(sorter.Record(l))
}

// inPeriod reports whether the file covers the time of a stored line. In a table without times, a
// file covers everything.
func (p *planner) inPeriod(l *line) bool {
	at, dated := l.time()
	period := p.in.period
	switch {
	case !dated || !period.dated:
		return !p.layout.HasTime()
	case p.src.Replace:
		day := p.layout.Day(at)
		return p.layout.Day(period.first) <= day && day <= p.layout.Day(period.last)
	}
	return period.first <= at && at <= period.last
}

// leavesPeriod reports whether a stored line was read in another zone, and its local time is
// outside the file's period.
func (p *planner) leavesPeriod(l line, row *storedRow) bool {
	at, dated := l.time()
	if !dated {
		return false
	}
	shift := p.zones.shift(row.last, at)
	l[lineTime] = math.Float64bits(at + shift)
	return shift != 0 && !p.inPeriod(&l)
}

// storedRow is a stored row with its history.
type storedRow struct {
	records.Line
	ref  rowRef
	meta *engine.Meta
	provenance
}

// provenance is what follows from a row's origin.
type provenance struct {
	source records.Source
	loose  bool // the row is posted, or has no source
	posted bool
	// own is the import of the row's block.
	own *engine.ImportRecord
	// last is the ImportRecord.Order of the newest import that contained the row.
	last uint64
	// inSameFile is true if the earlier import of this file contained the row.
	inSameFile bool
}

func (p *planner) provenanceOf(origin engine.Origin, own *engine.ImportRecord) provenance {
	imports := origin.Imports(own.Order)
	v := provenance{source: origin.Source(), own: own, last: imports[len(imports)-1],
		inSameFile: p.earlier != nil && slices.Contains(imports, p.earlier.Order)}
	v.posted = origin.IsPosted(own)
	v.loose = v.posted || v.source == records.Loose
	return v
}

// eachStored calls `do` for the rows of the blocks that the incoming rows' source meets.
func (p *planner) eachStored(
	ctx context.Context, blocks []*engine.Block, do func(*engine.Block, *storedRow) error,
) error {
	var rows engine.Rows
	var row storedRow
	var own *engine.ImportRecord
	for _, b := range blocks {
		if !p.mayMeet(b) {
			continue
		}
		if err := cmp.Or(ctx.Err(), p.tx.Read(b.Place, &rows)); err != nil {
			return err
		}
		// Note the times of a block from an earlier version, so that later files can skip it.
		if !p.tx.Block(b.Place).Times().Known && !p.src.batch {
			if err := p.tx.Hide(&rows); err != nil {
				return err
			}
		}
		if own == nil || own.ID != b.ImportID {
			own = p.tx.Base().Import(b.ImportID)
		}
		for i := range rows.Meta {
			m := &rows.Meta[i]
			if i == 0 || engine.OriginOf(m) != engine.OriginOf(&rows.Meta[i-1]) {
				row.provenance = p.provenanceOf(engine.OriginOf(m), own)
			}
			// An erased event keeps its key, so that no copy with another customer brings it back.
			erased := m.Hidden&table.HiddenErased != 0 && !(p.events && p.index != nil)
			if erased || !p.meetsSource(row.source) {
				continue
			}
			row.Line = records.Line{Row: rows.Row(i), Aliases: m.Aliases, Posted: row.posted}
			row.ref = refOf(b.Place, i)
			row.meta = m
			if err := do(b, &row); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *planner) meetsSource(stored records.Source) bool {
	return stored == p.source || stored == records.Loose || p.source == records.Loose
}

// mayMeet reports whether a block has rows that the incoming rows' source meets, without reading
// it.
func (p *planner) mayMeet(b *engine.Block) bool {
	for origin := range b.Origins() {
		if p.meetsSource(origin.Source()) {
			return true
		}
	}
	return false
}
