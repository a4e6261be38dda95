package simulate

import (
	"fmt"
	"reflect"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// Resolve returns the experiment with the defaults that Run would apply. If the defaults depend on
// the data, Resolve reads the data with cfg's loader.
//
// An experiment on tabular data may omit the settings "architecture", "local", "strategy" and
// "recommend". It then gets the same defaults as a job.
func Resolve(x Experiment, cfg RunConfig) (Experiment, error) {
	t := newEmptyTrial(x, cfg)
	err := t.exp.check()
	if err == nil && (x.usesSchemaDefaults() || x.Architecture.Name == model.TreesName) {
		err = t.load()
	}
	if err == nil {
		t.loadIfTextLabel()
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

// usesSchemaDefaults reports whether the experiment gets a job's defaults for its schema.
func (x *Experiment) usesSchemaDefaults() bool { return x.infersArchitecture() || x.forDevices() }

// architectureForShape returns the default architecture for files without a schema. It returns ""
// if the inputs are ids.
func architectureForShape(d *dataset.Dataset) string {
	switch shape := d.Train.Input; {
	case d.Tables != nil || d.Train.Targets != 1:
		return ""
	case len(shape) < 3 || min(shape[0], shape[1]) < 16: // too small to pool repeatedly
		return "mlp"
	case d.Train.Values() > schemas.MaxPixels:
		return "strided"
	}
	return "cnn"
}

// applyDefaults fills in the default settings that the experiment needs. It leaves other settings
// empty, because snapshots and run directories identify an experiment by its settings. The default
// "personalise: true" does not affect that identity, so it may be filled in even if it is not
// needed.
func (t *trial) applyDefaults() (err error) {
	x := t.exp
	if x.Rounds == NoRounds {
		x.Rounds = 1 // gives the defaults of any run whose rounds are set
		defer func() { x.Rounds, t.rounds = NoRounds, 0 }()
	}
	if x.infersArchitecture() && x.Data.Path != "" && x.Data.Schema == "" {
		x.Architecture.Name = architectureForShape(t.data)
	}
	var schema *schemas.Schema
	if x.usesSchemaDefaults() || t.hasTextLabel() {
		schema = t.data.Schema
	}
	if t.data != nil {
		err = t.resolvePersonalise()
	}
	if err != nil {
		return err
	}
	d := job.FromExperiment(x).Complete(job.Basis{Schema: schema, Sequences: true})
	if t.stop, err = d.StopEarly.Rule(); err != nil {
		return err
	}
	t.stop.Pooled = x.forDevices()
	t.jobGoal, t.minValidationRows = int(d.Goal), int(d.MinimumValidationRows)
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
