package ingest

import (
	"cmp"
	"context"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// maxZoneShift is the most, in seconds, by which a local time that is read as UTC can be wrong.
const maxZoneShift = 14*60*60 + records.Slack

// checkShiftedRows rejects a file whose new rows are posted ones under other times,
// because they would be stored twice.
//
// If one side has local times of an unknown zone and the other has true times, nothing can tell
// such a copy from a repeated action or sale, so one is enough. The same holds if the file has
// only dates. Otherwise only a wrong zone can shift the times, which needs more evidence: the copies
// must outnumber the file's pairs, and be a third of its new events or of the posted ones near its
// period.
func (p *planner) checkShiftedRows(ctx context.Context) error {
	s := p.tx.Schema()
	if s.Keyed() || !p.layout.HasTime() || p.src.CSV.AsIs || p.fresh == 0 {
		return nil
	}
	untimed := untimedHash(s)
	posted, err := p.postedNearPeriod(ctx, untimed)
	if err != nil || posted.unpaired == 0 {
		return err
	}
	own := cmp.Or(p.src.CSV.Review, &validate.Review{}).Clocks
	copies := 0
	fileIsLocal, postsAreLocal := false, false
	err = p.eachFresh(func(_ int, row schemas.Row, _ *engine.Meta) error {
		at, dated := p.layout.Time(row)
		if !dated {
			return nil
		}
		twin, found := posted.take(untimed(row),
			func(other float64) bool { return p.mayBeCopy(p.layout.KindOf(row), at, other) })
		if found {
			copies++
			fileIsLocal = fileIsLocal || mayShift(own, twin.clocks)
			postsAreLocal = postsAreLocal || mayShift(twin.clocks, own)
		}
		return nil
	})
	if err != nil {
		return err
	}
	noun := "row"
	if p.events {
		noun = "event"
	}
	w := validate.Warning{Kind: validate.Dates, Level: validate.Likely,
		Message: format.Count(copies, noun) + " may have been posted with other times, and would " +
			"then be stored twice",
		Hint: "set --zone to the time zone of this file; unless that is UTC, first delete the imports " +
			"of earlier files that it overlaps, and import those with --zone too"}
	switch {
	case p.onlyDates && copies > 0:
		w.Message += ", because the file's times have no time of day"
		w.Hint = "export them with their time of day, or give the table a key"
	case fileIsLocal:
		w.Message += ", because the file's times have no time zone"
	case postsAreLocal:
		w.Message += ", because the posted rows had local times"
		w.Hint = "delete the import of the posted rows, and post times with an offset such as +08:00"
	case !p.events || copies < minRepeatedRows || copies <= posted.paired ||
		3*copies < min(p.fresh, posted.unpaired):
		return nil
	}
	_, err = new(validate.Review).Decide(p.src.Name, []validate.Warning{w}, false)
	return err
}

// mayBeCopy reports whether a file's row at one time may repeat a posted row at another.
func (p *planner) mayBeCopy(kind records.Kind, at, posted float64) bool {
	sameDay := p.layout.Day(posted) == p.layout.Day(at)
	switch {
	case kind == records.Order && sameDay: // an order finds its posted lines by its number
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
// number and item, or a sale's customer and inputs.
func untimedHash(s *schemas.Schema) func(schemas.Row) overlap.Hash {
	if s.Problem() == schemas.Events {
		return untimedEventHash(s)
	}
	isItem := func(c *schemas.Column) bool { return c.Name == s.Label && c.Kind == schemas.ID }
	byNumber := newRowHasher(s, func(c *schemas.Column) bool { return c.Group || isItem(c) })
	byValues := newRowHasher(s, func(c *schemas.Column) bool {
		return c.Kind != schemas.Time && c.Part == "" && !c.Cancelled && c.Name != s.Label || isItem(c)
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
	times            map[overlap.Hash][]postedTime // of the unpaired rows, by their other values
}

type postedTime struct {
	at     float64
	clocks validate.Clocks // of the row's import
}

// clocksOf returns the kinds of times in an import of posted rows. Without a record of them, they
// count as true times.
func clocksOf(r *engine.ImportRecord) (clocks validate.Clocks) {
	for _, note := range r.Notes {
		clocks |= note.Clocks
	}
	return cmp.Or(clocks, validate.ZonedClock)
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
	}
	review.NoteClocks(s)
	return review.Notes
}

func (p *planner) postedNearPeriod(
	ctx context.Context, untimed func(schemas.Row) overlap.Hash,
) (postedRows, error) {
	first := p.in.period.first - maxZoneShift
	last := p.in.period.last + maxZoneShift
	if p.onlyDates {
		last = p.in.period.last + records.LongestDay
	}
	base := p.tx.Base()
	imports := engine.ImportsByID(base.Imports)
	blocks := slices.DeleteFunc(slices.Clone(base.Blocks), func(b *engine.Block) bool {
		r := imports[b.ImportID]
		return !r.Open && !r.Feedback || !b.Times().MayOverlap(first, last)
	})
	posted := postedRows{times: map[overlap.Hash][]postedTime{}}
	err := p.eachStored(ctx, blocks, func(b *engine.Block, row *storedRow) error {
		switch at, dated := p.layout.Time(row.Row); {
		case !row.posted || !dated || at < first || at > last:
		case p.paired.has(row.ref):
			posted.paired++
		default:
			hash := untimed(row.Row)
			posted.times[hash] = append(posted.times[hash],
				postedTime{at, clocksOf(imports[b.ImportID])})
			posted.unpaired++
		}
		return nil
	})
	return posted, err
}

// take uses up a row with the given hash and a suitable time, if there is one.
func (e *postedRows) take(hash overlap.Hash, suits func(at float64) bool) (postedTime, bool) {
	times := e.times[hash]
	i := slices.IndexFunc(times, func(t postedTime) bool { return suits(t.at) })
	if i < 0 {
		return postedTime{}, false
	}
	taken := times[i]
	e.times[hash] = slices.Delete(times, i, i+1)
	return taken, true
}
