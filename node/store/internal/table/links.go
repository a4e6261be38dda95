package table

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// ProvenanceOf returns what the metadata says of a stored row or a logged prediction.
func ProvenanceOf(m *engine.Meta) forget.Provenance {
	return forget.Provenance{Aliases: m.Aliases, Source: engine.OriginOf(m).Source(),
		Request: IsPrediction(m)}
}

// OrOwnedBy returns a predicate that also selects a person's rows. `selected` may be nil.
func (selected Predicate) OrOwnedBy(s *schemas.Schema, who forget.Person) Predicate {
	ids := forget.IdentitiesOf(s)
	return func(row schemas.Row, m *engine.Meta) bool {
		return selected != nil && selected(row, m) || ids.Has(row, ProvenanceOf(m), who)
	}
}

// LinksOf returns the links of the rows that the predicate selects. After an error, the result
// holds those found so far.
func (pass *RowPass) LinksOf(selected Predicate) (*forget.Links, error) {
	links := forget.NewLinks(pass.Schema())
	imports := engine.ImportsByID(pass.Imports())
	return links, pass.Scan(func(b *engine.Block, row schemas.Row, m *engine.Meta) {
		if selected(row, m) {
			links.Add(row, ProvenanceOf(m), engine.OriginOf(m).IsPosted(imports[b.ImportID]))
		}
	})
}
