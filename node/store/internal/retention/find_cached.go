package retention

import (
	"slices"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
)

// CachedRow is one input row of a prediction that is cached for feedback.
type CachedRow struct {
	Row     schemas.Row
	Aliases records.Aliases
	At      time.Time
	ID      func() string // returns the prediction's id
}

// InPredictions returns a function that searches a model's cached predictions for the owner's data.
// Call that function with each input row. If the row names the owner, or has no customer and
// belongs to one of the owner's sessions or records, the function adds it to o.Predictions.
//
// The function returns true if the row may reveal anything about the owner. This can include
// another owner's row, because a history column lists ids from earlier rows. A history mixes
// several owners' rows if it is grouped by a column other than the owner column. The history of
// a session mixes only the rows of that session.
func (o *Owned) InPredictions(model string, schema *schemas.Schema) func(CachedRow) bool {
	covers := o.covered.Has
	erases := slices.ContainsFunc(o.Tables,
		func(r OwnedRows) bool { return r.Name == schema.Name && r.Count > 0 })
	if len(o.late) > 0 {
		covers = o.late.Lookup()
		erases = o.schemas[schema.Name] != nil // the rows cannot be counted any more
	}
	owns := o.ownsRequest(schema, covers)
	visitors := forget.VisitorsOf(schema)
	shared := erases && forget.SharesHistoriesAcrossSessions(schema)
	return func(c CachedRow) bool {
		if !owns(c) {
			session, ok := visitors.Session(c.Row)
			return shared || ok && covers(session)
		}
		found := o.predictionsOf(model, false)
		found.Count++
		values := found.describe(schema).Values(c.Row)
		values[schema.Label] = nil // a prediction has no label yet
		found.Rows = append(found.Rows,
			OwnedRow{From: c.ID(), Arrived: c.At.UTC(), Hidden: o.suspended, Values: values})
		return true
	}
}

// ownsRequest returns a test for the owner's requests. A release's schema does not say which
// columns form the key, so records are compared in the table's schema.
func (o *Owned) ownsRequest(
	release *schemas.Schema, covers func(float64) bool,
) func(CachedRow) bool {
	asSent := forget.IdentitiesOf(release)
	named := forget.VisitorsOf(release).Named
	inRecord := func(schemas.Row) bool { return false }
	if own := o.schemas[release.Name]; own != nil {
		if terms := schemas.NewTerms(release, own); terms.Related() {
			asStored := forget.IdentitiesOf(own)
			inRecord = func(row schemas.Row) bool {
				return asStored.Any(terms.Convert(row), forget.Provenance{Request: true}, covers)
			}
		}
	}
	return func(c CachedRow) bool {
		return asSent.Any(c.Row, forget.Provenance{Aliases: c.Aliases, Request: true}, covers) ||
			!named(c.Row) && inRecord(c.Row)
	}
}
