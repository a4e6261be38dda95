package simulate

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/filedigest"
	"choir.example/internal/data/schemas"
	"choir.example/simulate/dataset"
)

// Inputs returns the digests that Run would record in Result.Inputs if it started now. They are the
// same for all seeds. If the data is in files, Inputs reads it with cfg's loader.
func Inputs(x Experiment, cfg RunConfig) (map[string]string, error) {
	t := newEmptyTrial(x, cfg)
	if x.Data.Path != "" {
		if err := t.load(); err != nil {
			return nil, fmt.Errorf("experiment %s: %w", x.Name, err)
		}
	}
	digests, err := t.inputDigests()
	if err != nil {
		return nil, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	return digests, nil
}

// inputDigests returns the digests of the run's data, initial model and code. It returns nil if
// the run has no such inputs.
func (t *trial) inputDigests() (_ map[string]string, err error) {
	digests := map[string]string{}
	if own := t.exp.Own.Data; own != nil {
		digests[filedigest.OwnData], err = filedigest.Digest(func(w io.Writer) error {
			return writeDataset(w, own)
		})
		if err != nil {
			return nil, fmt.Errorf("hash Own.Data: %w", err)
		}
	} else if t.data != nil {
		maps.Copy(digests, t.data.Digests)
	}
	if a := t.exp.Architecture; a.IsExternal() && a.Model != "" {
		if digests[filedigest.Model], err = filedigest.File(a.Model); err != nil {
			return nil, setting.In(filedigest.Model, err)
		}
	}
	trainer := t.exp.Trainer
	if err := filedigest.Trainer(trainer.Command, trainer.Dir, trainer.Env, digests); err != nil {
		return nil, setting.In("trainer.command", err)
	}
	strategy := t.exp.Strategy
	if err := filedigest.Strategy(strategy.Command, strategy.Dir, digests); err != nil {
		return nil, setting.In("strategy.command", err)
	}
	if len(digests) == 0 {
		return nil, nil
	}
	return digests, nil
}

// writeDataset writes the content of a data set to w for hashing.
func writeDataset(w io.Writer, d *dataset.Dataset) error {
	var encoded []byte // binary.Write would take most of the time
	for _, values := range [][]float32{d.Train.X, d.Train.Y, d.Test.X, d.Test.Y} {
		fmt.Fprintln(w, len(values))
		for part := range slices.Chunk(values, 1<<14) {
			encoded = encoded[:0]
			for _, x := range part {
				encoded = binary.LittleEndian.AppendUint32(encoded, math.Float32bits(x))
			}
			_, _ = w.Write(encoded) // hashing cannot fail
		}
	}
	for _, rows := range [][]schemas.Row{d.TrainRows, d.TestRows, d.ValidationRows} {
		fmt.Fprintln(w, len(rows))
		for _, row := range rows {
			_ = binary.Write(w, binary.LittleEndian, []float64(row))
		}
	}
	return json.NewEncoder(w).Encode([]any{d.Train.Input, d.Train.Targets, d.Train.Classes, d.Columns,
		d.Natural, d.Tables, d.TestHas, d.TestOwners, d.Schema, d.ValidationHas, d.ValidationOwners})
}

// recordInputs records the digests of the run's inputs, such as its data, in the result. It refuses
// to resume a run whose inputs have changed. If a resumed run originally recorded no digests,
// recordInputs records none either, because the inputs of the earlier rounds are unknown.
func (t *trial) recordInputs() error {
	now, err := t.inputDigests()
	if err != nil {
		return err
	}
	earlier := now
	if t.cfg.Start != nil {
		earlier = t.cfg.Start.Result.Inputs
	} else if t.result.Fidelity == System && t.cfg.Dir != "" && Founded(t.cfg.Dir) {
		if earlier, err = readInputs(filepath.Join(t.cfg.Dir, testbedDir)); err != nil {
			return err
		}
	}
	t.result.Inputs = earlier
	if earlier == nil {
		return nil
	}
	err = filedigest.Compare(t.exp, earlier, now)
	changed, ok := errors.AsType[*filedigest.Changed](err)
	if !ok || !changed.OnlyCode || !t.cfg.AllowChangedCode {
		return err
	}
	t.result.Inputs, t.result.CodeChanged = now, true
	if s := t.cfg.Start; s != nil {
		t.result.Notes = slices.Clone(s.Result.Notes)
	}
	t.result.Notes = append(t.result.Notes, fmt.Sprintf("the code changed after round %d: %s",
		t.resumedRound(), strings.Join(changed.Inputs, ", ")))
	return nil
}

// readInputs reads the input digests that were recorded when the federation was created. It returns
// nil if none were recorded.
func readInputs(testbed string) (digests map[string]string, err error) {
	path := filepath.Join(testbed, inputsFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(b, &digests); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return digests, nil
}
