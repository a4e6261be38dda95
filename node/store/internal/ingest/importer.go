// Package ingest brings rows into a table: files, batches and feedback. It also changes the table's
// schema, which decides what rows it takes.
//
//	im := ingest.New(t, nil)
//	err := im.SetSchema(schema)
//	done, err := im.Import(ctx, file, ingest.Source{Name: "orders.csv"})
//
// A row of a file passes these steps. All of them are one transaction.
//
//	read         source.go        parsed, and checked against the schema, by package readers
//	validate     validate*.go     compared with earlier rows; warnings.go stores the result
//	filter       importwriter.go  left out if it has expired, or its owner was erased
//	stage        staged.go        written to blocks that nobody sees yet
//	deduplicate  dedup_*.go       by its key (an upsert), by file digest, or by values
//	backfill     backfill_*.go    gives an equal stored row the key, owner or text that it lacks
//	commit       importwriter.go  made visible, with the growth of the schema
//
// append.go and feedback.go do the same for small batches, which are held in memory.
package ingest

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/table"
)

// Importer writes rows to one table. It is safe for concurrent use.
type Importer struct {
	table        *table.Table
	served       func() []*schemas.Schema
	hashed       hashedCounts
	batchHistory batchHistory
}

// New returns the Importer of a table. served returns the schemas of the releases that the node
// serves, whose time zone a new table takes. It may be nil.
func New(t *table.Table, served func() []*schemas.Schema) *Importer {
	return &Importer{table: t, served: served}
}
