package simulate

import (
	"fmt"
	"reflect"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/model"
)

// Resolve returns the experiment with the defaults that Run would choose for it. An experiment on
// rows that names none of architecture, local, strategy and recommend gets those of a job. Resolve
// reads the data, through cfg's loader, if the defaults depend on them.
func Resolve(x Experiment, cfg RunConfig) (Experiment, error) {
	t := newEmptyTrial(x, cfg)
	err := t.exp.check()
	if err == nil && (x.infersArchitecture() || x.Architecture.Name == model.TreesName) {
		err = t.load()
	}
	if err == nil {
		err = t.applyDefaults()
	}
	if err != nil {
		return x, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	return *t.exp, nil
}

// infersArchitecture reports whether the experiment leaves its architecture to the schema. With
// recommend that key names the model.
func (x *Experiment) infersArchitecture() bool {
	return reflect.DeepEqual(x.Architecture, model.Architecture{}) && x.Recommend == ""
}

// applyDefaults writes the defaults into the trial's experiment. One that needs none stays as it
// is, because snapshots and directories of runs identify it by its keys. They ignore personalise:
// true, so that default is always written.
func (t *trial) applyDefaults() (err error) {
	x := t.exp
	var schema *schemas.Schema
	if x.infersArchitecture() {
		schema = t.data.Schema
	}
	if t.data != nil {
		with := job.FromExperiment(x).Complete(job.Basis{Schema: t.data.Schema})
		if x.Personalise = with.Personalise; x.Personalise != nil {
			err = with.CheckPersonalisable(t.data.Schema)
		}
	}
	if err != nil {
		return err
	}
	d := job.FromExperiment(x).Complete(job.Basis{Schema: schema})
	if t.stop, err = d.StopEarly.Rule(); err != nil {
		return err
	}
	x.Architecture.LeafRows = d.Architecture.LeafRows
	stopsByDefault := x.StopEarly.MinGain == 0 && t.stop.MinGain > 0
	if schema != nil || stopsByDefault {
		d.StopEarly = job.StopEarlyOf(t.stop) // rounded as in a job
		d.ToExperiment(x)
	}
	if x.Rounds > 0 {
		t.rounds = x.Rounds
	}
	return nil
}
