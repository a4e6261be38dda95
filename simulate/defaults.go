package simulate

import (
	"fmt"
	"reflect"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/model"
)

// Resolve returns the experiment with the defaults that Run would apply. An experiment on tabular
// data gets the same defaults as a job if it omits the keys "architecture", "local", "strategy" and
// "recommend". If the defaults depend on the data, Resolve reads the data with cfg's loader.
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

// infersArchitecture reports whether the model's architecture must be derived from the schema. That
// is the case if the experiment has neither of the two settings that select a model, "architecture"
// and "recommend".
func (x *Experiment) infersArchitecture() bool {
	return reflect.DeepEqual(x.Architecture, model.Architecture{}) && x.Recommend == ""
}

// applyDefaults fills in the experiment's default settings. Snapshots and run directories identify
// an experiment by its settings, so only the defaults that the experiment needs are filled in. The
// exception is "personalise: true", which is not part of that identity.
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
		// Store the early stopping settings with the same rounding that a real job applies to them.
		d.StopEarly = job.StopEarlyOf(t.stop)
		d.ToExperiment(x)
	}
	if x.Rounds > 0 {
		t.rounds = x.Rounds
	}
	return nil
}
