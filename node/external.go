package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	outside "choir.example/internal/job/trainer"
	"choir.example/model"
	"choir.example/node/internal/refusal"
)

// TrainerConfig names the program that trains and runs external models; see docs/how-to/trainer.md.
type TrainerConfig = outside.Config

// programs are the processes of a node's trainer. Predictions have their own, so that they do not
// wait for a round. Both are nil without a trainer.
type programs struct {
	rounds, predictions *outside.Program
	models              map[string]programs // of models that have their own trainer
}

func openPrograms(cfg TrainerConfig, dir string) (programs, error) {
	if !cfg.IsSet() {
		return programs{}, cfg.Check()
	}
	cfg.Files = cmp.Or(cfg.Files, filepath.Join(dir, "trainer"))
	p := programs{outside.New(cfg), outside.New(cfg), map[string]programs{}}
	for name, own := range cfg.Models {
		own.Files = cfg.Files
		p.models[name] = programs{rounds: outside.New(own), predictions: outside.New(own)}
	}
	return p, cmp.Or(cfg.Check(), outside.Sweep(cfg.Files))
}

// of returns the trainer of a model.
func (p programs) of(model string) programs {
	if own, ok := p.models[model]; ok {
		return own
	}
	return p
}

// stopStarting ends the predictions that wait for a trainer to start.
func (p programs) stopStarting() {
	if p.predictions != nil {
		p.predictions.StopStarting()
	}
	for _, own := range p.models {
		own.stopStarting()
	}
}

func (p programs) close() error {
	if p.rounds == nil {
		return nil
	}
	err := errors.Join(p.rounds.Close(), p.predictions.Close())
	for _, own := range p.models {
		err = errors.Join(err, own.close())
	}
	return err
}

// describe tells the owner what the trainer can reach.
func (p programs) describe() string {
	text := p.describeUser() + p.describeMetrics()
	for _, name := range slices.Sorted(maps.Keys(p.models)) {
		text += fmt.Sprintf("; that of model %s %s", name, p.models[name].describe())
	}
	return text
}

// describeMetrics tells the owner what leaves the node on the trainer's word.
func (p programs) describeMetrics() (text string) {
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

func (p programs) describeUser() string {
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

var errNoTrainer = refusal.New("the model is external, and the node's configuration names no trainer",
	"it has no trainer")

// personalFile is where a node keeps its personal tensors of a job.
func personalFile(job string) string { return "personal-" + jobFile(job) }

// session hands an external model to a program, with the node's personal tensors.
func (w *trainer) session(
	p *outside.Program, m *model.Model, round uint64,
) (*outside.Session, error) {
	if p == nil {
		return nil, errNoTrainer
	}
	personal, err := w.strategyState.read(personalFile(m.External.Job))
	if err != nil {
		return nil, err
	}
	s, err := p.Open(m, outside.Who{Node: w.name, Job: m.External.Job, Round: round})
	s.Personal = personal
	return s, err
}

// predictionTimeout is how long a trainer may take for a prediction. It may have to start first.
const predictionTimeout = 30 * time.Second

// runnable returns a released model in a form that predicts: in choir's own layers if it can be,
// otherwise through the trainer, which must pass the probe.
func (n *Node) runnable(
	m *model.Model, probe func(*outside.Session) error,
) (*model.Model, error) {
	if native, err := m.Native(); err == nil {
		return native, nil
	}
	s, err := n.trainer.session(n.trainer.programs.of(m.Name).predictions, m, 0)
	if err != nil {
		return nil, err
	}
	if err := probe(s); err != nil {
		s.Close()
		return nil, refusal.Because(err, "its trainer does not run the release")
	}
	name, served, external := m.Name, *m, *m.External
	served.Params, served.External = nil, &external
	external.Predict = func(x, out []float32) error {
		defer runtime.KeepAlive(&external)
		ctx, cancel := context.WithTimeout(context.Background(), predictionTimeout)
		defer cancel()
		if err := s.Predict(ctx, x, out); err != nil { // its lines may show rows, so callers get none
			n.deps.Log.Warn("prediction failed", "model", name, "error", err)
			return errors.New("the trainer failed; the node's log says why")
		}
		return nil
	}
	// requests may still use a release that was replaced
	runtime.AddCleanup(&external, (*outside.Session).Close, s)
	return &served, nil
}

// probeNew wants one good answer before a release is served. A trainer that needs longer to start
// goes on starting, and the release is tried again.
func probeNew(ctx context.Context) func(*outside.Session) error {
	return func(s *outside.Session) error {
		ctx, cancel := context.WithTimeout(ctx, predictionTimeout)
		defer cancel()
		return s.Probe(ctx)
	}
}

// savedProbeTimeout is how long a saved release may delay the node's start.
const savedProbeTimeout = 10 * time.Second

// probeSaved refuses a saved release on which the trainer fails. A trainer that is slow or not up
// yet says nothing about the release, and a node without coordinators would not get it again.
func probeSaved(s *outside.Session) error {
	ctx, cancel := context.WithTimeout(context.Background(), savedProbeTimeout)
	defer cancel()
	if err := s.Probe(ctx); ctx.Err() == nil && !errors.Is(err, outside.ErrNotStarted) {
		return err
	}
	return nil
}
