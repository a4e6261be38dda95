package simulate

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/filedigest"
	"choir.example/internal/data/schemas"
	"choir.example/simulate/dataset"
)

// Inputs returns what Run would record in Result.Inputs now. It is the same for all seeds. Inputs
// reads the data, through cfg's loader, if they are in files.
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

// inputDigests returns the digests of the trial's data, first model and trainer; nil if it has no
// such inputs.
func (t *trial) inputDigests() (_ map[string]string, err error) {
	digests := map[string]string{}
	if own := t.exp.Own.Data; own != nil {
		digests[filedigest.OwnData], err = filedigest.Digest(func(w io.Writer) error {
			return writeDataset(w, own)
		})
		if err != nil {
			return nil, fmt.Errorf("own data: %w", err)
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
	if len(digests) == 0 {
		return nil, nil
	}
	return digests, nil
}

// writeDataset writes the content of a data set, for its digest.
func writeDataset(w io.Writer, d *dataset.Dataset) error {
	for _, values := range [][]float32{d.Train.X, d.Train.Y, d.Test.X, d.Test.Y} {
		fmt.Fprintln(w, len(values))
		for part := range slices.Chunk(values, 1<<14) {
			_ = binary.Write(w, binary.LittleEndian, part) // numbers always encode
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

// recordInputs records the inputs in the result, and refuses to resume a run that began with
// others. A run that began without a record stays without one, because its rounds may have read
// anything.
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
	return filedigest.Compare(t.exp, earlier, now)
}

// readInputs reads the digests with which coordinators and nodes began; nil if there is no record.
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
