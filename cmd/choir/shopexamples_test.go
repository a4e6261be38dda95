package main

import (
	"bytes"
	"path/filepath"
	"testing"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/samples"
	"choir.example/internal/testutil/tier"
)

// The schemas in examples/shop are those of the demos.
func TestShopExamplesHaveTheSchemasOfTheDemos(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for name, table := range map[string]string{"questions": "questions", "risk": "loans",
		"delivery": "trips", "purchase": ""} {
		want, err := samples.ShoppersSchema()
		if table != "" {
			var builtIn *samples.Table
			if builtIn, err = samples.ReadTable(table); err == nil {
				want = builtIn.Schema
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		got, err := rowsfile.ReadSchema(filepath.Join("..", "..", "examples", "shop", name,
			"schema.yaml"))
		if err != nil || !bytes.Equal(got.Encode(), want.Encode()) {
			t.Errorf("%s: the schema differs: %v", name, err)
		}
	}
}
