package store

import "choir.example/node/store/internal/products"

type (
	// Catalogue holds the titles, attributes and availability of a table's items.
	// See [choir.example/node/store/internal/products.Catalogue].
	Catalogue = products.Catalogue
	// CatalogueSummary describes a catalogue.
	// See [choir.example/node/store/internal/products.Summary].
	CatalogueSummary = products.Summary
	// CatalogueImport is the result of importing a file of products.
	// See [choir.example/node/store/internal/products.Imported].
	CatalogueImport = products.Imported
)

// ErrRepeatedID means that a file has different rows for one product.
var ErrRepeatedID = products.ErrRepeatedID

// Catalogue returns the table's catalogue, which may be empty. Changing it does not change the
// store's Revision.
func (s *Store) Catalogue() *Catalogue { return s.catalogue }
