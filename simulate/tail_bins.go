package simulate

import (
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
	case t.startedWithout(tailsFile, func(s *Snapshot) bool { return s.tails }):
		return schemas.InputsBins
	}
	t.tails = true
	return schemas.InputsTailBins
}
