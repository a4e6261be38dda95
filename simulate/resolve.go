package simulate

import (
	"fmt"
	"reflect"

	"choir.example/fedavg"
	"choir.example/internal/job/defaults"
	"choir.example/internal/job/stopping"
	"choir.example/internal/setting"
	"choir.example/model"
	"choir.example/model/data"
)

// Resolve returns the experiment with the defaults that Run would choose for it. An experiment on
// rows that names none of architecture, local, strategy and recommend gets those of a job. Resolve
// reads the data, through cfg's loader, if the defaults depend on them.
func Resolve(x Experiment, cfg RunConfig) (Experiment, error) {
	t := blankTrial(x, cfg)
	err := t.x.check()
	if err == nil && x.followsSchema() {
		err = t.load()
	}
	if err == nil {
		err = t.resolve()
	}
	if err != nil {
		return x, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	return *t.x, nil
}

// followsSchema reports whether the experiment leaves its architecture to the schema. With
// recommend that key names the model.
func (x *Experiment) followsSchema() bool {
	return reflect.DeepEqual(x.Architecture, model.Architecture{}) && x.Recommend == ""
}

// resolve writes the defaults into the trial's experiment. One that needs none stays as it is,
// because snapshots and directories of runs identify it by its keys.
func (t *trial) resolve() error {
	x := t.x
	gain, err := defaults.MinGain(x.StopEarly.MinGain)
	if err != nil {
		return err
	}
	var schema *data.Schema
	if x.followsSchema() {
		schema = t.data.Schema
	}
	p := defaults.Plan{Settings: *x.settings(), Rounds: uint64(x.Rounds), Release: x.Release,
		Stop: stopping.Rule{Patience: uint32(x.StopEarly.Patience), MinGain: gain}}.Complete(schema)
	if p.Stop.MinGain > 0 && p.Stop.Patience == 0 {
		return setting.Errorf("stop_early.min_gain", " needs stop_early.patience")
	}
	x.Architecture.LeafRows = p.Architecture.LeafRows
	if schema != nil {
		x.setSettings(&p.Settings)
	}
	if schema != nil || p.Stop.MinGain != gain {
		x.Rounds, x.Release = int(p.Rounds), p.Release
		x.StopEarly = StopEarly{int(p.Stop.Patience), float64(p.Stop.MinGain) / 1e6}
	}
	t.stop = p.Stop
	if x.Rounds > 0 {
		t.rounds = x.Rounds
	}
	return nil
}

// setSettings is the reverse of settings.
func (x *Experiment) setSettings(s *fedavg.Settings) {
	x.Architecture, x.Local, x.Strategy, x.Robust = s.Architecture, s.Local, s.Strategy, s.Robust
	x.Compression, x.Privacy, x.Head, x.Inputs = s.Compression, s.Privacy, s.Head, s.Inputs
}
