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

// Programs holds the processes of a node's external trainer. Rounds and predictions have separate
// ones, so that predictions do not wait for a round. Both are nil if the node has no trainer.
type Programs struct {
	rounds      *outside.Program
	predictions *predictors
	models      map[string]Programs // per-model trainers, by model name
	// ownData is true if trainers may read data of their own instead of the node's tables.
	ownData bool

	codeDir string // holds the saved code of all trainers
}

// OpenPrograms validates a trainer configuration and returns its programs without starting them.
// dir is the node's directory.
func OpenPrograms(cfg outside.Config, dir string) (Programs, error) {
	if !cfg.IsSet() {
		return Programs{}, cfg.Check()
	}
	cfg.Files = cmp.Or(cfg.Files, filepath.Join(dir, "trainer"))
	copies := filepath.Join(dir, "trainer-code")
	p := newPrograms(cfg, copies)
	p.models = map[string]Programs{}
	p.codeDir = copies
	p.ownData = !cfg.TablesOnly
	for name, own := range cfg.Models {
		own.Files = cfg.Files
		p.models[name] = newPrograms(own, filepath.Join(copies, fmt.Sprintf("model-%x", name)))
	}
	return p, cmp.Or(cfg.Check(), outside.RemoveStale(cfg.Files))
}

// newPrograms returns the programs of one trainer, which saves its code in dir. A trainer never
// runs another's copies, and those of a trainer on a socket never run as the node's user.
func newPrograms(cfg outside.Config, dir string) Programs {
	copies := codeCopies(dir)
	if cfg.Socket != "" {
		copies = codeCopies(filepath.Join(dir, "socket"))
	}
	p := Programs{rounds: outside.New(cfg), predictions: newPredictors(cfg, copies)}
	p.rounds.Keep = copies.save
	return p
}

// HasTrainer reports whether the node has a trainer.
func (p Programs) HasTrainer() bool { return p.rounds != nil }

// MayReadOwnData reports whether the node accepts jobs in which the trainer reads its own data
// rather than the node's tables.
func (p Programs) MayReadOwnData() bool { return p.ownData }

// of returns the trainer processes to use for the named model. If no trainer is configured
// specifically for that model, it returns the default trainer.
func (p Programs) of(model string) Programs {
	if own, ok := p.models[model]; ok {
		return own
	}
	return p
}

// StopStarting cancels the predictions that are waiting for a trainer to start.
func (p Programs) StopStarting() {
	if p.predictions != nil {
		p.predictions.stopStarting()
	}
	for _, own := range p.models {
		own.StopStarting()
	}
}

// Close stops all trainer processes.
func (p Programs) Close() error {
	if p.rounds == nil {
		return nil
	}
	err := errors.Join(p.rounds.Close(), p.predictions.close())
	for _, own := range p.models {
		err = errors.Join(err, own.Close())
	}
	return err
}

// Describe returns a description for the node owner of what the trainer can access and which of its
// metrics leave the node.
func (p Programs) Describe() string {
	text := p.describeUser() + p.describeMetrics()
	for _, name := range slices.Sorted(maps.Keys(p.models)) {
		text += fmt.Sprintf("; the trainer of model %s %s", name, p.models[name].Describe())
	}
	return text
}

// describeMetrics describes which trainer-reported metrics are sent to the coordinators, and which
// are dropped.
func (p Programs) describeMetrics() (text string) {
	if p.rounds == nil {
		return ""
	}
	if names := p.rounds.Metrics(); names != "" {
		text += "; its metrics " + names + " are sent to the coordinators"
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
	for _, other := range p.predictions.all() {
		if !known {
			user, known = other.User()
		}
	}
	switch {
	case !known:
		return "has not yet reported which user it runs as"
	case user == os.Getuid():
		return "runs as the node's user, and can read its keys"
	case user == 0:
		return "runs as root, and can read the node's keys"
	}
	return fmt.Sprintf("runs as user %d, separate from the node's user", user)
}

// ErrNoTrainer is returned for an external model if the node has no trainer.
var ErrNoTrainer = refusal.New(
	"the model is external, but the node's configuration has no trainer", reasons.NoTrainer)

// session opens a session for an external model in the trainer program p. It also gives the session
// the model's personal tensors, which are the parameters that never leave this node, and the
// trainer's state.
//
// Round 0 means that the session serves a release. Such a session gets no state, because it would
// keep it through erasures.
func (w *Trainer) session(
	p *outside.Program, m *model.Model, round uint64, key tableKey,
) (*outside.Session, error) {
	err := w.migrateState(m, key)
	if err != nil {
		return nil, err
	}
	var personal []byte
	if round == 0 {
		personal, err = w.StrategyState.loadTensors(m.External.Job)
	} else {
		personal, err = w.StrategyState.loadPersonal(m.External.Job, round, key)
	}
	if err != nil {
		return nil, err
	}
	s, err := p.Open(m, outside.Caller{Node: w.Name, Job: m.External.Job, Round: round})
	s.Personal = personal
	return s, err
}
