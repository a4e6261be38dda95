package simulate

import (
	"os"
	"path/filepath"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// chooseInputs returns the experiment's inputs setting, or its default. Trees get tail thresholds,
// unless they continue a run that started without them or their data is already binned. The default
// is recorded in snapshots and run directories, because the settings identify stored runs.
func (t *trial) chooseInputs() string {
	x, schema := t.exp, t.data.Schema
	switch {
	case x.Inputs != "" || x.Architecture.Name != model.TreesName || schema == nil:
		return x.Inputs
	case schema.Bins() != nil:
		return schema.Inputs()
	case t.startedWithoutTails():
		return schemas.InputsBins
	}
	t.tails = true
	return schemas.InputsTailBins
}

func (t *trial) startedWithoutTails() bool {
	if t.result.Fidelity == System && t.cfg.Dir != "" && Founded(t.cfg.Dir) {
		_, err := os.Stat(filepath.Join(t.cfg.Dir, testbedDir, tailsFile))
		return err != nil
	}
	return t.cfg.Start != nil && !t.cfg.Start.tails
}
