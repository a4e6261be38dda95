package trees_test

import (
	"testing"

	"choir.example/model"
	"choir.example/model/data"
)

func must[T any](t testing.TB) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// trained returns trees after some rounds on rows in one place.
func trained(t testing.TB, s *data.Schema, rows []data.Row, h model.Head, a model.Architecture,
	rounds int) *model.Model {
	t.Helper()
	s, a.Name = must[*data.Schema](t)(s.WithInputs(data.InputsBins)), model.TreesName
	stats := must[*data.Statistics](t)(data.NewStatistics(s, data.Collect(s, rows)))
	spec := must[model.Spec](t)(h.Spec(a.For(s), s.Input(), s.Classes()))
	network := must[*model.Network](t)(spec.Compile())
	params := network.Initial(1)
	x, y := stats.Matrix(rows)
	must[model.Training](t)(must[*model.Trainer](t)(model.NewTrainer(network, 1)).Train(t.Context(),
		params, x, y, model.TrainConfig{Epochs: rounds}))
	return &model.Model{Name: s.Name, Variant: model.VariantFloat32, Network: network, Schema: s,
		Statistics: stats, Params: params}
}
