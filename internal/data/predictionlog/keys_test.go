package predictionlog

import (
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestFewKeptEntriesDoNotHoldTheMemoryOfTheirBatch(t *testing.T) {
	s := &schemas.Schema{Label: "y", Columns: []schemas.Column{
		{Name: "id", Kind: schemas.Numeric, Max: 1000, Key: true}, {Name: "y", Kind: schemas.Boolean}}}
	b, values := Batch{Schema: s, Table: s}, make(schemas.Row, 200)
	for row := range slices.Chunk(values, 2) {
		row[0] = float64(1 + len(b.Rows))
		b.Rows = append(b.Rows, row)
		b.Entries = append(b.Entries, Entry{Inputs: row})
	}
	b.SetKeys(EqualLines{}, 1<<61)
	clear(values)
	if n := len(b.Entries); n == 0 || n > 25 || len(b.Rows) != n {
		t.Fatalf("kept %d entries and %d rows; want about an eighth of 100", n, len(b.Rows))
	}
	for i, e := range b.Entries {
		if e.Inputs[0] == 0 || e.Inputs[0] != b.Rows[i][0] {
			t.Errorf("entry %d has the inputs %v and the row %v", i, e.Inputs, b.Rows[i])
		}
	}
}
