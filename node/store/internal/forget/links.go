package forget

import (
	"maps"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Links collects what a customer's rows in one table link the customer to. An erasure must cover
// these too, and must find them first, because only the rows hold the links.
type Links struct {
	Sales Sales // the rows that have neither a key nor a session

	ids       Identities
	layout    *records.Layout
	spellings map[float64]bool // the customer's e-mail address as the rows write it
	sessions  map[float64]bool
	records   map[float64]bool
}

// NewLinks returns empty Links for rows of the schema s.
func NewLinks(s *schemas.Schema) *Links {
	return &Links{Sales: Sales{}, ids: IdentitiesOf(s), layout: records.NewLayout(s),
		spellings: map[float64]bool{}, sessions: map[float64]bool{}, records: map[float64]bool{}}
}

// Add notes the links of one of the customer's rows. The time of a posted row may differ a little
// from the one in an export.
func (l *Links) Add(row schemas.Row, from Provenance, posted bool) {
	visitors := l.ids.visitors
	if spelling, ok := visitors.spelling(row, from.Aliases); ok {
		l.spellings[spelling] = true
	}
	session, inSession := visitors.Session(row)
	if inSession && visitors.Named(row) {
		l.sessions[session] = true
	}
	for _, value := range l.ids.Records(row, from.Source) {
		l.records[value] = true
	}
	switch {
	// A later export may lack an order number, but not a key.
	case inSession || l.layout.KindOf(row) == records.Key:
	case posted:
		l.Sales[l.layout.SaleHashes(row)[1]]++
	default:
		l.Sales[l.layout.SaleHash(row)]++
	}
}

// Spellings returns the forms in which the rows write the customer's e-mail address. Predictions
// and the rows of earlier versions are found only by those.
func (l *Links) Spellings() Person { return slices.Sorted(maps.Keys(l.spellings)) }

// Sessions returns the customer's sessions, whose guest events count as the customer's.
func (l *Links) Sessions() Person { return slices.Sorted(maps.Keys(l.sessions)) }

// Records returns the values of the customer's records.
func (l *Links) Records() Person { return slices.Sorted(maps.Keys(l.records)) }
