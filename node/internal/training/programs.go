package training

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/refusal"
)

// Programs are the processes of a node's trainer. Predictions have their own, so that they do not
// wait for a round. Both are nil without a trainer.
type Programs struct {
	rounds, predictions *outside.Program
	models              map[string]Programs // of models that have their own trainer
	ownData             bool                // they may read data of their own
}

// OpenPrograms checks a configuration. It starts no process yet. dir is the node's directory.
func OpenPrograms(cfg outside.Config, dir string) (Programs, error) {
	if !cfg.IsSet() {
		return Programs{}, cfg.Check()
	}
	cfg.Files = cmp.Or(cfg.Files, filepath.Join(dir, "trainer"))
	p := Programs{outside.New(cfg), outside.New(cfg), map[string]Programs{}, !cfg.TablesOnly}
	for name, own := range cfg.Models {
		own.Files = cfg.Files
		p.models[name] = Programs{rounds: outside.New(own), predictions: outside.New(own)}
	}
	return p, cmp.Or(cfg.Check(), outside.RemoveStale(cfg.Files))
}

// MayReadOwnData reports whether the node takes jobs in which a trainer reads data of its own.
func (p Programs) MayReadOwnData() bool { return p.ownData }

// of returns the trainer of a model.
func (p Programs) of(model string) Programs {
	if own, ok := p.models[model]; ok {
		return own
	}
	return p
}

// StopStarting ends the predictions that wait for a trainer to start.
func (p Programs) StopStarting() {
	if p.predictions != nil {
		p.predictions.StopStarting()
	}
	for _, own := range p.models {
		own.StopStarting()
	}
}

// Close ends all processes.
func (p Programs) Close() error {
	if p.rounds == nil {
		return nil
	}
	err := errors.Join(p.rounds.Close(), p.predictions.Close())
	for _, own := range p.models {
		err = errors.Join(err, own.Close())
	}
	return err
}

// Describe tells the owner what the trainer can reach.
func (p Programs) Describe() string {
	text := p.describeUser() + p.describeMetrics()
	for _, name := range slices.Sorted(maps.Keys(p.models)) {
		text += fmt.Sprintf("; that of model %s %s", name, p.models[name].Describe())
	}
	return text
}

// describeMetrics tells the owner what leaves the node on the trainer's word.
func (p Programs) describeMetrics() (text string) {
	if p.rounds == nil {
		return ""
	}
	if names := p.rounds.Metrics(); names != "" {
		text += "; its metrics " + names + " go to the coordinators"
	}
	if dropped := p.rounds.Dropped(); dropped != "" {
		text += "; " + dropped
	}
	return text
}

func (p Programs) describeUser() string {
	if p.rounds == nil {
		return ""
	}
	user, known := p.rounds.User()
	if !known {
		user, known = p.predictions.User()
	}
	switch {
	case !known:
		return "has not said yet as which user it runs"
	case user == os.Getuid():
		return "runs as the node's user, and can read its keys"
	case user == 0:
		return "runs as root, and can read the node's keys"
	}
	return fmt.Sprintf("runs as user %d, apart from the node", user)
}

// ErrNoTrainer refuses an external model.
var ErrNoTrainer = refusal.New(
	"the model is external, and the node's configuration names no trainer", reasons.NoTrainer)

// session hands an external model to a program, with the node's personal tensors.
func (w *Trainer) session(
	p *outside.Program, m *model.Model, round uint64,
) (*outside.Session, error) {
	if p == nil {
		return nil, ErrNoTrainer
	}
	personal, err := w.StrategyState.loadPersonal(m.External.Job, round)
	if err != nil {
		return nil, err
	}
	s, err := p.Open(m, outside.Caller{Node: w.Name, Job: m.External.Job, Round: round})
	s.Personal = personal
	return s, err
}
