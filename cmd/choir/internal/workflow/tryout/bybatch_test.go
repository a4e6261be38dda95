package tryout

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// Computing features batch by batch does not change any metric.
func TestFeaturesByBatchGiveTheSameMetrics(t *testing.T) {
	csv := []byte("n,y\n")
	for i := range 200 {
		csv = fmt.Appendf(csv, "%d,%v\n", i, i+i%7*20 > 150)
	}
	file := filepath.Join(t.TempDir(), "rows.csv")
	c := Config{Files: []File{{Path: file}}, Schema: &schemas.Schema{Name: "rows",
		Unit: "row", Label: "y", Columns: []schemas.Column{{Name: "n", Kind: schemas.Numeric, Max: 200},
			{Name: "y", Kind: schemas.Boolean}}}}
	if err := os.WriteFile(file, csv, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := loadFleet(c)
	if err != nil {
		t.Fatal(err)
	}
	one := candidates(f.data)[0]
	figures := func() []any {
		m, err := runTrial(t.Context(), c, f, one)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.addPooled(t.Context(), c, f.evaluated); err != nil {
			t.Fatal(err)
		}
		return []any{m.Federated.Values, m.Local.Values, m.Pooled.Values, m.Validation.Values,
			scorecard.Combine(m.Task, m.baselineScores(f)...).Values}
	}
	want := figures()
	whole, err := newTrial(c, f, one)
	if err != nil {
		t.Fatal(err)
	}
	f.data = whole.data
	f.data.Train.X, f.data.Test.X = nil, nil
	if got := figures(); !reflect.DeepEqual(got, want) || !f.data.ByBatch() {
		t.Errorf("by batch %v, want %v", got, want)
	}
}
