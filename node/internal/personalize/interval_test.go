package personalize

import (
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
)

// predictIncome gives the shop a release that predicts an interval, and a table for it.
func (s *shop) predictIncome() {
	schema := nodetest.ParseSchema(s.t, `{"name":"incomes","unit":"row","label":"income",
		"ignore":["colour","member","y"],"columns":[{"name":"age","kind":"numeric","max":120},
		{"name":"income","kind":"numeric","max":1000,"required":true}]}`)
	network := fedtest.Must(model.Spec{Input: []int{schema.Features()},
		Loss:   model.WindowLoss(.1, .9),
		Layers: []model.LayerSpec{{Kind: "dense", Units: model.WindowOutputs}}}.Compile())
	sums := schemas.Collect(schema, []schemas.Row{{20, 0}, {60, 100}})
	s.release = &model.Model{Name: "toy", Variant: model.VariantFloat32, Network: network,
		Schema: schema, Statistics: fedtest.Must(schemas.NewStatistics(schema, sums)),
		Params: network.Initial(1)}
	s.table = fedtest.Must(s.Evaluator.Tables.SetSchema("", schema))
}

// restart makes the adapter forget its models, and load them from their files.
func (s *shop) restart() {
	s.entries.Store(&map[string]*entry{})
	s.Load()
}

func TestCalibrationFollowsThePersonalModel(t *testing.T) {
	withShop(t, Config{}, func(s *shop) {
		s.predictIncome()
		s.add(40)
		s.serve(acceptance.Basis{})
		s.want(time.Second, "not calibrated, because that needs more validation rows")
		s.add(100)
		s.want(2*minRetrainInterval, "interval is calibrated")

		s.busy.Store(true)
		before := s.Of(s.release).Served
		s.restart()
		s.want(0, "interval is calibrated")
		if after := s.Of(s.release).Served; after != before {
			t.Errorf("saved %+v, loaded %+v", before, after)
		}

		// A model that was saved without calibration is served, and then trained again.
		old, uncalibrated := *s.entryOf(s.release), *s.Of(s.release)
		uncalibrated.Served.Interval, old.Model = personal.Model{}.Served.Interval, &uncalibrated
		old.source = s.table.Snapshot()
		if err := s.save(&old); err != nil {
			t.Fatal(err)
		}
		old.source.Close()
		s.restart()
		s.want(0, "not calibrated on this node's rows; retraining is pending")
		s.busy.Store(false)
		s.want(2*checkInterval, "interval is calibrated")

		resume := fedtest.Must(s.Suspend())
		defer resume()
		s.restart()
		s.want(0, "being trained; the prediction interval is not calibrated")
	})
}

func TestAPrivateIntervalIsNotCalibrated(t *testing.T) {
	withShop(t, Config{}, func(s *shop) {
		s.predictIncome()
		s.add(100)
		s.serve(acceptance.Basis{Private: true})
		s.want(time.Hour, "personal models are off; the prediction interval is not calibrated")
	})
}
