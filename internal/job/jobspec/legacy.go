package jobspec

import (
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/codec"
	choirv1 "choir.example/proto/choir/v1"
)

// A job in the old form has no algorithm settings. Its own fields describe a perceptron that is
// trained with federated averaging. Logs contain such jobs, and a client written for 9dce6c9 or
// earlier may still send one. This program never writes them.

// IsLegacy reports whether a job is in the old form.
func IsLegacy(spec *choirv1.JobSpec) bool { return len(spec.Algorithm) == 0 }

// legacySettings returns the algorithm settings that match a job in the old form.
func legacySettings(spec *choirv1.JobSpec) *fedavg.Settings {
	return &fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: hiddenSizes(spec)},
		Local: fedavg.LocalSettings{Epochs: int(spec.LocalEpochs), Batch: int(spec.Batch),
			LearningRate: spec.LearningRate},
		Strategy:    fedavg.StrategySettings{Name: "fedavg", ServerRate: spec.ServerRate},
		Compression: fedavg.Compression{Range: spec.Range},
		Privacy:     fedavg.Privacy{Clip: spec.Clip},
	}
}

// copyUnchanged copies numbers of a job in the old form to its algorithm unchanged. In algorithm
// settings 0 stands for a default; in the old form it means 0.
func copyUnchanged(a *fedavg.Algorithm, spec *choirv1.JobSpec) error {
	switch {
	case spec.Range == 0:
		return errors.New("range is 0, want 1e-06 to 1e+06")
	case len(spec.Hidden) == 0:
		return errors.New("hidden is empty, want 1 to 8 layers")
	}
	a.Local.Epochs, a.Local.Rate, a.Batch = int(spec.LocalEpochs), spec.LearningRate, int(spec.Batch)
	return nil
}

func hiddenSizes(spec *choirv1.JobSpec) (widths []int) {
	for _, h := range spec.Hidden {
		widths = append(widths, int(min(h, 1<<30))) // fits a 32-bit int and is still out of range
	}
	return widths
}

// CheckLegacy refuses fields out of range in a job in the old form. It reads the schema only if
// inside is true. Its rules must never change: old logs hold its decisions.
func CheckLegacy(s *choirv1.JobSpec, inside bool) error {
	if inside {
		schema, err := schemas.ParseSchema(s.Schema)
		if err != nil {
			return fmt.Errorf("job %s: %w", s.Name, err)
		}
		if err := schema.CheckBinary(); err != nil {
			return fmt.Errorf("job %s: schema %s: %w", s.Name, schema.Name, err)
		}
	}
	for _, f := range []struct {
		field            string
		value, low, high float64
	}{
		{"hidden.number of layers", float64(len(s.Hidden)), 1, 8},
		{"local_epochs", float64(s.LocalEpochs), 0, 1000},
		{"batch", float64(s.Batch), 1, 1 << 16},
		{"learning_rate", s.LearningRate, 1e-9, 1e3},
		{"range", s.Range, 1e-6, 1e6},
		{"clip", s.Clip, 0, 1e9},
		{"server_rate", s.ServerRate, 0, 1e3},
	} {
		if err := setting.CheckRange(f.field, f.value, f.low, f.high); err != nil {
			return fmt.Errorf("job %s: %w", s.Name, err)
		}
	}
	return nil
}

// CheckLegacyNetwork refuses a network, batch or clip norm that a job in the old form cannot have.
// Its rules must never change, either.
func CheckLegacyNetwork(s *choirv1.JobSpec) error {
	schema, err := schemas.ParseSchema(s.Schema)
	if err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	if err := model.CheckMLP(schema.Features(), hiddenSizes(s)); err != nil {
		return fmt.Errorf("job %s: hidden: %w", s.Name, err)
	}
	if err := model.CheckMLPBatch(schema.Features(), hiddenSizes(s), int(s.Batch)); err != nil {
		return fmt.Errorf("job %s: batch: %w", s.Name, err)
	}
	// A clip norm below one step of the grid would turn every update into zeros. Ignoring it would
	// switch off clipping, the opposite of what the job asks for.
	if step := (codec.Grid{Range: s.Range}).Step(); s.Clip > 0 && s.Clip < step {
		return fmt.Errorf("job %s: clip is %v, want at least one step of the grid, range / 2^23 = %v, or 0 for none", s.Name, s.Clip, step)
	}
	return nil
}
