package central

import (
	"fmt"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/model/recommend"
)

// Rows holds the rows read from a user's files.
type Rows struct {
	Schema      *schemas.Schema
	Train, Test []schemas.Row // if Test is empty, test rows are held out from Train
}

func loadShoppers(s Source) (*Dataset, error) {
	schema, rows, _, err := samples.Shoppers()
	if err != nil {
		return nil, err
	}
	s.Rows = &Rows{Schema: schema, Train: rows}
	return splitRows(s)
}

// splitRows splits s.Rows into training, validation and test sets.
func splitRows(s Source) (*Dataset, error) {
	schema, err := s.Rows.Schema.WithInputs(s.Inputs)
	if err != nil {
		return nil, err
	}
	split, err := datasets.SplitFor(schema, s.Rows.Train, s.Rows.Test, s.Seed)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Name, err)
	}
	train, validation, test, stats, err := split.Sets(schema)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Name, err)
	}
	d := &Dataset{Train: train, Validation: recommend.Queries{Set: validation},
		Test: recommend.Queries{Set: test}, Schema: schema, Statistics: stats}
	d.architectures, d.tables, d.hasIDs = idArchitectures(schema)
	return d, nil
}

// idArchitectures returns the built-in architectures that suit the schema's id columns. It also
// returns the sizes of the embedding tables, and reports whether there are any. An architecture is
// listed only if the schema's features are exactly the following:
//
//   - "text": one text column
//   - "next-item": one history column
//   - "recommend-mlp": a user id column and an item id column
func idArchitectures(schema *schemas.Schema) (names []string, tables []int, found bool) {
	var kinds string
	for i := range schema.Columns {
		c := &schema.Columns[i]
		if c.Name == schema.Label || !c.Feature() {
			continue
		}
		kinds += string(c.Kind) + " "
	}
	tables = schema.Tables()
	switch kinds {
	case "text ":
		names = []string{"text"}
	case "sequence ":
		names = []string{"next-item"}
	case "id id ":
		names = []string{"recommend-mlp"}
	}
	return names, tables, len(tables) > 0
}
