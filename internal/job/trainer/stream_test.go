package trainer

import (
	"bytes"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

// A trainer cannot distinguish a streaming source from a matrix, whatever order and batch sizes it
// reads in.
func TestSourceAnswersLikeAMatrix(t *testing.T) {
	schema, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	rows = rows[:9000] // more than two chunks
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
	if err != nil {
		t.Fatal(err)
	}
	x, y := stats.Matrix(rows)
	both := []*stream{{x: x, y: y, rows: len(y), seed: 7},
		{source: datasets.NewSource(stats, rows), width: schema.Features(), rows: len(y), seed: 7}}
	for _, r := range []rowRequest{{1, 0, 32}, {1, 32, 32}, {1, 8000, 1000}, {1, 5, 3}, {2, 8, 1},
		{0, 0, 9000}, {1, 0, 9000}} {
		var got [2]bytes.Buffer
		for i, s := range both {
			rest, err := s.read(r, &got[i])
			if err != nil {
				t.Fatal(err)
			}
			_, _ = rest.WriteTo(&got[i])
		}
		if got[0].Len() < 4*r.Count || !bytes.Equal(got[0].Bytes(), got[1].Bytes()) {
			t.Errorf("%+v: %d bytes of the source differ from %d", r, got[1].Len(), got[0].Len())
		}
	}
}
