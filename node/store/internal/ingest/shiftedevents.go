package ingest

import (
	"context"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// maxZoneShift is the most, in seconds, by which a local time that is read as UTC can be wrong.
const maxZoneShift = 14*60*60 + records.Slack

// checkShiftedEvents rejects a file whose new events are posted ones under other times, because
// they would be stored twice. This happens if the node has timed the posts, and the export has
// local times of an unknown zone.
//
// Visitors do repeat themselves, so the copies must outnumber the file's pairs, and be a third of
// its new events or of the posted ones near its period.
func (p *planner) checkShiftedEvents(ctx context.Context) error {
	s := p.tx.Schema()
	if !p.events || s.Keyed() || p.src.CSV.AsIs || p.fresh < minRepeatedRows {
		return nil
	}
	untimed := untimedHash(s)
	posted, err := p.postedNearPeriod(ctx, untimed)
	if err != nil || posted.unpaired < minRepeatedRows {
		return err
	}
	copies := 0
	err = p.eachFresh(func(_ int, row schemas.Row, _ *engine.Meta) error {
		if at, dated := p.layout.Time(row); dated && posted.take(untimed(row), at) {
			copies++
		}
		return nil
	})
	if err != nil || copies < minRepeatedRows || copies <= posted.paired ||
		3*copies < min(p.fresh, posted.unpaired) {
		return err
	}
	_, err = new(validate.Review).Decide(p.src.Name, []validate.Warning{{Kind: validate.Dates,
		Level: validate.Likely,
		Message: fmt.Sprintf("%s were posted with other times, and would be stored twice",
			format.Count(copies, "event")),
		Hint: "if the file has local times, pass --zone; first delete the imports of earlier " +
			"files that it overlaps, and import those with --zone too"}}, false)
	return err
}

// untimedHash returns a function that hashes what happened in an event, and in whose session. An
// event without a session is identified by its customer.
func untimedHash(s *schemas.Schema) func(schemas.Row) overlap.Hash {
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

// postedEvents describes the posted events near a file's period.
type postedEvents struct {
	paired, unpaired int
	times            map[overlap.Hash][]float64 // of the unpaired events, by their other values
}

func (p *planner) postedNearPeriod(
	ctx context.Context, untimed func(schemas.Row) overlap.Hash,
) (postedEvents, error) {
	first := p.in.period.first - maxZoneShift
	last := p.in.period.last + maxZoneShift
	base := p.tx.Base()
	imports := engine.ImportsByID(base.Imports)
	blocks := slices.DeleteFunc(slices.Clone(base.Blocks), func(b *engine.Block) bool {
		return !imports[b.ImportID].Open || !b.Times().MayOverlap(first, last)
	})
	posted := postedEvents{times: map[overlap.Hash][]float64{}}
	err := p.eachStored(ctx, blocks, func(_ *engine.Block, row *storedRow) error {
		switch at, dated := p.layout.Time(row.Row); {
		case !row.posted || !dated || at < first || at > last:
		case p.paired.has(row.ref):
			posted.paired++
		default:
			hash := untimed(row.Row)
			posted.times[hash] = append(posted.times[hash], at)
			posted.unpaired++
		}
		return nil
	})
	return posted, err
}

// take uses up an event whose time differs by no more than a zone can explain, if there is one.
func (e *postedEvents) take(hash overlap.Hash, at float64) bool {
	times := e.times[hash]
	i := slices.IndexFunc(times, func(t float64) bool { return math.Abs(t-at) <= maxZoneShift })
	if i >= 0 {
		e.times[hash] = slices.Delete(times, i, i+1)
	}
	return i >= 0
}
