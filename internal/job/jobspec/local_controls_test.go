package jobspec

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

func logisticSpec(t *testing.T, s fedavg.Settings) *choirv1.JobSpec {
	s.Architecture = model.Architecture{Name: "logistic"}
	encoded, err := Encode(&s)
	if err != nil {
		t.Fatal(err)
	}
	return &choirv1.JobSpec{Algorithm: encoded, WeightCap: 10,
		Examples: &choirv1.Examples{Input: []uint32{1}, Outputs: 2}}
}

type rateRecorder struct {
	fedavg.FedAvg
	rate float64
}

func (r *rateRecorder) Local(l *fedavg.Local) error {
	r.rate = l.Config.Rate
	return r.FedAvg.Local(l)
}

func TestRoundDecayCountsWithinARun(t *testing.T) {
	spec := logisticSpec(t,
		fedavg.Settings{Local: fedavg.LocalSettings{LearningRate: 1, RoundDecay: .5}})
	for _, c := range []struct {
		rounds, every, began, round uint64
		want                        float64
	}{
		{5, 0, 0, 1, 1}, {5, 0, 0, 3, .25}, {500, 0, 0, 3, .25}, {500, 0, 0, 500, 1e-12},
		{5, 5, 0, 3, .25},                   // the first run
		{12, 5, 7, 8, 1}, {12, 5, 7, 9, .5}, // a planned run
		{8, 5, 0, 4, 1}, {8, 5, 0, 6, .25}, // a run without a plan, after an early stop
	} {
		spec.Rounds, spec.EveryRounds = c.rounds, c.every
		a, err := Algorithm(spec)
		if err != nil {
			t.Fatal(err)
		}
		got := &rateRecorder{}
		a.Began, a.Strategy = c.began, got
		client, err := fedavg.NewClient(a)
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.Update(t.Context(), fedavg.Work{Global: a.Initial(nil, 1), Round: c.round,
			X: []float32{1}, Y: []float32{1}})
		if err != nil || got.rate != c.want {
			t.Errorf("%+v: rate %v, %v", c, got.rate, err)
		}
	}
}
