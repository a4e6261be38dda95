package personalize

import (
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
)

// forecastTotals gives the shop a release of totals, and an empty table for it.
func (s *shop) forecastTotals() {
	own := &schemas.Schema{Name: "lines", Unit: "line", Label: "n",
		History: &schemas.History{By: []string{"item"}, Horizon: "3d", Step: "1d", Totals: true},
		Columns: []schemas.Column{{Name: "item", Entity: true}, {Name: "at", Kind: schemas.Time},
			{Name: "n", Kind: schemas.Numeric, Max: 99}}}
	own.Complete()
	job := own.WithoutKeys()
	network := fedtest.Must(model.Spec{Input: []int{job.Features()}, Loss: "squared",
		Layers: []model.LayerSpec{{Kind: "dense", Units: 1}}}.Compile())
	sums := schemas.Collect(job,
		[]schemas.Row{make(schemas.Row, job.Values()), slices.Repeat(schemas.Row{1}, job.Values())})
	s.release = &model.Model{Name: "toy", Variant: model.VariantFloat32, Network: network,
		Schema: job, Statistics: fedtest.Must(schemas.NewStatistics(job, sums)),
		Params: network.Initial(1)}
	s.table = fedtest.Must(s.Evaluator.Tables.SetSchema("", own))
}

const teaLines = "item,at,n\ntea,2024-01-01,2\ntea,2024-01-02,1\ntea,2024-01-03,4\n"

func TestTheMixIgnoresTheSetting(t *testing.T) {
	withShop(t, Config{Personalise: new(false)}, func(s *shop) {
		s.forecastTotals()
		s.serve(acceptance.Basis{})
		s.want(0, "serving the federated model, because the node has no totals")
		storetest.Import(t, s.table, "", teaLines)
		s.want(0, "serving a mix of forecasts: model ")
	})
}

func TestTotalsHaveNoPersonalModel(t *testing.T) {
	withShop(t, Config{Personalise: new(true)}, func(s *shop) {
		s.forecastTotals()
		storetest.Import(t, s.table, "", teaLines)
		s.serve(acceptance.Basis{})
		s.want(time.Minute, "serving a mix")
		stored := &entry{release: s.release, source: s.table.Snapshot(),
			savedModel: savedModel{Release: s.Server.InUse()[0], Model: new(personal.Model)}}
		defer stored.source.Close()
		if err := s.save(stored); err != nil || len(s.savedFiles()) != 1 {
			t.Fatal(err, s.savedFiles())
		}
		s.restart()
		s.want(time.Minute, "serving a mix")
		if files := s.savedFiles(); files != nil {
			t.Errorf("kept %q", files)
		}
	})
}
