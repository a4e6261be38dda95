package ingest

import (
	"cmp"
	"context"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// maxZoneShift is the most, in seconds, by which a local time that is read as UTC can be wrong.
const maxZoneShift = 14*60*60 + records.Slack

// checkZones refuses a file whose rows seem to be stored ones under other times. An id would
// recognise them, unless the time is a part of it.
func (p *planner) checkZones(ctx context.Context) error {
	s := p.tx.Schema()
	hasDates := p.in.period.dated && series.IsDate(p.in.period.last)
	repeatsAll := p.fresh == 0 && (!s.Keyed() || p.equal.count() == p.in.count)
	if p.src.batch || !hasDates || repeatsAll || s.Keyed() && !keyHasTime(s) {
		return nil
	}
	if !p.src.CSV.AsIs {
		if err := p.checkShiftedPosts(ctx); err != nil {
			return err
		}
	}
	return p.checkShiftedFiles(ctx)
}

func keyHasTime(s *schemas.Schema) bool {
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Key && c.Kind == schemas.Time })
}

// isRepeated reports whether the file has a stored row at its stored time. In a series whose key
// has a time, a shifted row pairs with its neighbour, so only equal values show that.
func (p *planner) isRepeated(ref rowRef) bool {
	return p.equal.has(ref) || p.index == nil && p.paired.has(ref)
}

// repeatsRow is isRepeated for row n of the file.
func (p *planner) repeatsRow(n int) bool {
	return p.exact.has(n) || p.index == nil && p.settled.has(n)
}

// eachUnrepeated calls `do` for the file's rows with a time that repeat no stored row.
func (p *planner) eachUnrepeated(do func(row schemas.Row, at float64)) error {
	for n := range p.in.count {
		if p.repeatsRow(n) {
			continue
		}
		row, _, err := p.in.row(n)
		if err != nil {
			return err
		}
		if at, dated := p.layout.Time(row); dated {
			do(row, at)
		}
	}
	return nil
}

// checkShiftedPosts rejects a file whose new rows are posted ones under other times, because they
// would be stored twice.
//
// If one side has local times of an unknown zone and the other has true times, nothing can tell
// such a copy from a repeated action or sale, so one is enough. The same holds if the file has
// only dates. Otherwise only a wrong zone can shift the times, which needs more evidence: a common
// shift or, since events may be posted late, copies that outnumber the file's pairs and are a third
// of its new events or of the posted ones near its period.
func (p *planner) checkShiftedPosts(ctx context.Context) error {
	untimed := p.untimedHash(p.tx.Schema().Keyed())
	posted, err := p.postedNearPeriod(ctx, untimed)
	if err != nil || posted.unpaired == 0 {
		return err
	}
	own := cmp.Or(p.src.CSV.Review, &validate.Review{}).Clocks
	shifts := newShiftFinder(posted.times)
	copies := 0
	var twins validate.Clocks
	err = p.eachUnrepeated(func(row schemas.Row, at float64) {
		hash := untimed(row)
		shifts.add(hash, at)
		twin, found := posted.take(hash,
			func(other float64) bool { return p.mayBeCopy(p.layout.KindOf(row), at, other) })
		if found {
			copies++
			twins |= twin.clocks
		}
	})
	if err != nil {
		return err
	}
	cause := ""
	hint := "set --zone to the time zone of this file; unless that is UTC, first delete the imports " +
		"of earlier files that it overlaps, and import those with --zone too"
	switch shift := shifts.common(p.in.period); {
	case p.onlyDates && copies > 0:
		cause = ", because the file's times have no time of day"
		hint = "export them with their time of day, or give the table a key"
	case mayShift(own, twins):
		cause = ", because the file's times have no time zone"
	case mayShift(twins, own) && twins&unrecordedClock != 0:
		cause = ", because version 6 did not record whether posted times had a zone"
		hint = "if they had none: " + p.storedLocalTimesHint()
	case mayShift(twins, own):
		cause = ", because the posted rows had local times"
		hint = p.storedLocalTimesHint()
	case shift.all.copies > 0:
		copies = shift.all.copies
		cause = ", because the file has them " + shiftText(shift.seconds)
	case !p.events || copies < minRepeatedRows || copies <= posted.paired ||
		3*copies < min(p.fresh, posted.unpaired):
		return nil
	}
	return p.rejectTimes(p.countRows(copies)+" may have been posted with other times, and would "+
		"then be stored twice"+cause, hint)
}

func (p *planner) countRows(n int) string {
	if p.events {
		return format.Count(n, "event")
	}
	return format.Count(n, "row")
}

// rejectTimes returns a validation error, which --as-is overrides.
func (p *planner) rejectTimes(message, hint string) error {
	w := validate.Warning{Kind: validate.Dates, Level: validate.Likely, Message: message, Hint: hint}
	_, err := new(validate.Review).Decide(p.src.Name, []validate.Warning{w}, false)
	return usererr.WithHint(err, "nothing was imported; follow the advice above, and use --as-is alone "+
		"only if no row would be stored twice")
}

// mayBeCopy reports whether a file's row at one time may repeat a posted row at another.
func (p *planner) mayBeCopy(kind records.Kind, at, posted float64) bool {
	sameDay := p.layout.Day(posted) == p.layout.Day(at)
	switch {
	case kind == records.Order && sameDay: // an order finds its posted lines by its number
		return false
	case kind == records.Key && posted == at:
		return false
	case p.onlyDates:
		return sameDay && posted-at > records.Slack
	}
	return math.Abs(posted-at) <= maxZoneShift
}

// mayShift reports whether local times among the first clocks meet true times among the second.
func mayShift(a, b validate.Clocks) bool {
	return a&validate.LocalClock != 0 && b&validate.ZonedClock != 0
}

// untimedHash returns a function that hashes what a row is apart from its time: an order line's
// number and item, or a sale's customer and inputs. `amounts` includes a numeric label, which may
// be all that tells the steps of a series apart.
func (p *planner) untimedHash(amounts bool) func(schemas.Row) overlap.Hash {
	s := p.tx.Schema()
	if p.events {
		return untimedEventHash(s)
	}
	isItem := func(c *schemas.Column) bool { return c.Name == s.Label && c.Kind == schemas.ID }
	byNumber := newRowHasher(s, func(c *schemas.Column) bool { return c.Group || isItem(c) })
	lacked := slices.Concat(p.absent, addedColumns(p.tx))
	byValues := newRowHasher(s, func(c *schemas.Column) bool {
		if c.Name == s.Label {
			return isItem(c) || amounts && c.Kind == schemas.Numeric
		}
		return c.Kind != schemas.Time && c.Part == "" && !c.Cancelled && !isAmong(lacked, c)
	})
	layout := records.NewLayout(s)
	return func(row schemas.Row) overlap.Hash {
		if layout.KindOf(row) == records.Order {
			return byNumber.hash(row)
		}
		return byValues.hash(row)
	}
}

// untimedEventHash hashes what happened in an event, and in whose session. An event without a
// session is identified by its customer.
func untimedEventHash(s *schemas.Schema) func(schemas.Row) overlap.Hash {
	isAction := func(c *schemas.Column) bool { return c.Event || c.Search || c.Name == s.Label }
	bySession := newRowHasher(s, func(c *schemas.Column) bool { return c.Session || isAction(c) })
	byCustomer := newRowHasher(s, func(c *schemas.Column) bool { return c.Owner || isAction(c) })
	places := schemas.EventPlaces(s)
	return func(row schemas.Row) overlap.Hash {
		if session, _ := places.Visitor(row); math.IsNaN(session) {
			return byCustomer.hash(row)
		}
		return bySession.hash(row)
	}
}

// postedRows describes the posted rows and feedback near a file's period.
type postedRows struct {
	paired, unpaired int
	times            timesByValues // of the unpaired rows
}

// unrecordedClock marks the times of rows that were posted to version 6. It is never stored.
const unrecordedClock validate.Clocks = 1 << 7

// clocksOf returns the kinds of time that a posted row may have had. r is its import.
func clocksOf(s *schemas.Schema, r *engine.ImportRecord, m *engine.Meta) validate.Clocks {
	for _, note := range r.Notes {
		if note.Clocks != 0 && m.Arrived >= note.ClocksSince {
			return note.Clocks
		}
	}
	if !timezone.IsUTC(cmp.Or(s.Zone(), "UTC")) {
		return validate.ZonedClock
	}
	return validate.LocalClock | validate.ZonedClock | unrecordedClock
}

// clockNotes returns the record of the kinds of times that outcomes have.
func clockNotes(s *schemas.Schema, outcomes []Outcome) validate.Notes {
	var review validate.Review
	for i := range outcomes {
		if outcomes[i].Zoneless && timezone.IsUTC(cmp.Or(s.Zone(), "UTC")) {
			review.Clocks |= validate.LocalClock
		} else {
			review.Clocks |= validate.ZonedClock
		}
		if outcomes[i].guessed {
			review.Clocks |= validate.GuessedClock
		}
	}
	review.NoteClocks(s)
	return review.Notes
}

func (p *planner) postedNearPeriod(
	ctx context.Context, untimed func(schemas.Row) overlap.Hash,
) (postedRows, error) {
	first := p.in.period.first - maxWrongZoneShift
	last := p.in.period.last + maxWrongZoneShift
	if p.onlyDates {
		last = p.in.period.last + records.LongestDay
	}
	base := p.tx.Base()
	imports := engine.ImportsByID(base.Imports)
	blocks := slices.DeleteFunc(slices.Clone(base.Blocks), func(b *engine.Block) bool {
		r := imports[b.ImportID]
		return !r.Open && !r.Feedback || !b.Times().MayOverlap(first, last)
	})
	posted := postedRows{times: timesByValues{}}
	err := p.eachStored(ctx, blocks, func(b *engine.Block, row *storedRow) error {
		switch at, dated := p.layout.Time(row.Row); {
		case !row.posted || !dated || at < first || at > last:
		case p.isRepeated(row.ref):
			posted.paired++
		default:
			hash := untimed(row.Row)
			posted.times[hash] = append(posted.times[hash],
				storedTime{at: at, clocks: clocksOf(p.tx.Schema(), imports[b.ImportID], row.meta)})
			posted.unpaired++
		}
		return nil
	})
	return posted, err
}

// take uses up a row with the given hash and a suitable time, if there is one.
func (e *postedRows) take(hash overlap.Hash, suits func(at float64) bool) (storedTime, bool) {
	times := e.times[hash]
	i := slices.IndexFunc(times, func(t storedTime) bool { return suits(t.at) })
	if i < 0 {
		return storedTime{}, false
	}
	taken := times[i]
	e.times[hash] = slices.Delete(times, i, i+1)
	return taken, true
}
