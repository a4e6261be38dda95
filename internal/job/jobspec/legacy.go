package jobspec

import (
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/codec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// A legacy job has no algorithm settings. Instead, its top-level fields describe a multilayer
// perceptron that is trained with federated averaging. Old logs contain such jobs. No command
// writes them.

// IsLegacy reports whether a job uses the legacy format, which has no algorithm settings.
func IsLegacy(spec *choirv1.JobSpec) bool { return len(spec.Algorithm) == 0 }

// legacySettings returns the algorithm settings that are equivalent to a legacy job.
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

// copyUnchanged copies the epochs, learning rate and batch size of a job in the legacy format to
// its algorithm, without applying defaults. In the current format a value of 0 selects the default,
// but in the legacy format it really means 0.
func copyUnchanged(a *fedavg.Algorithm, spec *choirv1.JobSpec) error {
	switch {
	case spec.Range == 0:
		return errors.New("range is 0; expected 1e-06 to 1e+06")
	case len(spec.Hidden) == 0:
		return errors.New("hidden is empty; expected 1 to 8 layers")
	}
	a.Local.Epochs, a.Local.Rate, a.Batch = int(spec.LocalEpochs), spec.LearningRate, int(spec.Batch)
	return nil
}

func hiddenSizes(spec *choirv1.JobSpec) (widths []int) {
	for _, h := range spec.Hidden {
		// Cap the layer width so that it fits in a 32-bit int. The capped width is still too large
		// to pass validation.
		widths = append(widths, int(min(h, 1<<30)))
	}
	return widths
}

// CheckLegacy rejects a legacy job whose fields are out of range. If `inside` is true, the schema
// is embedded in the specification and is checked too. These rules must never change, because
// replaying old Raft logs must give the same decisions.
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

// CheckLegacyNetwork rejects a legacy job whose network, batch size or clip norm is invalid. As
// with CheckLegacy, its rules must never change.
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
	// A clip norm below one step of the quantisation grid would round every update to zero.
	// Ignoring such a norm would disable clipping, which is the opposite of what the job requests.
	if step := (codec.Grid{Range: s.Range}).Step(); s.Clip > 0 && s.Clip < step {
		return fmt.Errorf("job %s: clip is %v; expected at least one step of the quantisation grid "+
			"(range / 2^23 = %v), or 0 to disable clipping", s.Name, s.Clip, step)
	}
	return nil
}
