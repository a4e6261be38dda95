package jobspec

import (
	"math/rand/v2"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/updatecodec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// A histogram has 2,048 counts. It is sent without its zeros, and requires protocol 3.
func TestHistogramsAreSmallOnTheWire(t *testing.T) {
	schema := &schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "x", Kind: schemas.Numeric, Max: 1e6}, {Name: "y", Kind: schemas.Boolean}}}
	s := &fedavg.Settings{Architecture: model.Architecture{Name: "mlp", Hidden: []int{2}},
		Inputs: schemas.InputsPiecewise}
	algorithm, err := Encode(s)
	if err != nil {
		t.Fatal(err)
	}
	j, err := Parse(&choirv1.JobSpec{Name: "j", Schema: schema.Encode(), Algorithm: algorithm,
		WeightCap: fedavg.MaxWeight}, nil)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for maxN, draw := range map[int]func() float64{
		1600: func() float64 { return 100 * rng.ExpFloat64() },
		150:  func() float64 { return float64(rng.IntN(20)) },
	} {
		var rows []schemas.Row
		for range 5000 {
			rows = append(rows, schemas.Row{draw(), 0})
		}
		e := updatecodec.Of(j.ShapeOf(choirv1.RoundKind_ROUND_KIND_STATISTICS, 0, 0))
		b, err := e.Encode(fedavg.Header{},
			&fedavg.Update{Scalars: schemas.Collect(j.Schema, rows), Weight: int64(len(rows))})
		if err != nil || len(b) > maxN {
			t.Errorf("%d bytes, want at most %d: %v", len(b), maxN, err)
		}
	}
}
