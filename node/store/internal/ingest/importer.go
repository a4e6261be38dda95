// Package ingest adds rows to a table from files, batches and prediction feedback. It also changes
// the table's schema, which determines the rows that the table accepts. Package store uses it
// through an Importer.
//
//	im := ingest.New(t, nil)
//	err := im.SetSchema(schema)
//	done, err := im.Import(ctx, file, ingest.Source{Name: "orders.csv"})
//
// Each row of a file passes through these steps, all within one transaction:
//
//	read         source.go        parse, and check against the schema (package readers)
//	validate     validate*.go     compare with earlier rows; warnings.go stores the result
//	filter       importwriter.go  skip if expired, or if the row owner was erased
//	stage        staged.go        write to blocks that readers cannot see yet
//	plan         plan*.go         add, update and remove rows by their records, or refuse the file
//	commit       importwriter.go  make visible, together with any schema growth
//
// Rows that pass the filter are called admitted. append.go passes a small batch, which is held in
// memory, to the same planner. feedback.go stores the outcomes of predictions.
package ingest

import (
	"sync/atomic"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/table"
)

// Importer writes rows to one table. It is safe for concurrent use.
type Importer struct {
	table        *table.Table
	served       func() []*schemas.Schema
	hashed       hashedCounts
	batchHistory batchHistory
	timeSample   atomic.Pointer[timeSample]
	vocabularies growth.Vocabularies // shared by all writers
}

// New returns an Importer for a table. `served` is an optional callback that returns the schemas of
// the releases that the node serves. A new table takes its time zone from those schemas.
func New(t *table.Table, served func() []*schemas.Schema) *Importer {
	return &Importer{table: t, served: served}
}

// NewGrowth returns a Growth that shares the index of the table's vocabulary.
func (im *Importer) NewGrowth(s *schemas.Schema) *growth.Growth {
	return growth.NewShared(s, &im.vocabularies)
}
