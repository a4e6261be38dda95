package simulate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/trainer"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node"
)

// TrainerSettings specify the program that trains an external model, as in a node's configuration.
// See [choir.example/internal/job/trainer.Config].
type TrainerSettings = node.TrainerConfig

// trainerPool is the pool of trainer processes for an external model. Each worker has one process,
// which can train on behalf of any node.
type trainerPool struct {
	initialParams *model.Model
	// runningStats lists the ranges of model parameters that hold running statistics. See
	// fedavg.Settings.Running.
	runningStats []model.Range
	programs     []*trainer.Program
	settings     []byte // the experiment's trainer settings as JSON; nil if there are none

	statesLost bool // true if the run was resumed without the nodes' trainer states

	// mean custom metrics of the last evaluation and of the last round that had updates
	evaluated, trained map[string]float64
	nodeRows           []NodeResult // each node's results in the last evaluation
	hasCorrect         bool         // whether the last evaluation counted correct predictions

	mu        sync.Mutex // guards the fields below
	states    nodeStates
	shared    *trainer.SharedModel            // the last result of share; may be nil
	latest    map[string]trainer.ExactMetrics // metrics of each node's latest training, by node name
	counted   []trainer.ExactMetrics          // metrics of the current round's updates
	predicted []string                        // warnings from the current round's predictions
}

// setUpTrainers reads the initial model of an external architecture and creates the trainer pool.
// It does not start any process.
func (t *trial) setUpTrainers() error {
	a, cfg := t.exp.Architecture, t.exp.Trainer
	alone := capability.Setting("trainer", !cfg.IsSet(), capability.Native).
		Or("set trainer: {command: [python3, train.py]}")
	alone.Name = "an experiment without a trainer"
	capErr := capability.Check(family.Part(t.exp.Head.Family(a)), alone,
		capability.Setting("trainer", cfg.IsSet(), capability.Trainer))
	switch {
	case capErr != nil:
		return capErr
	case !cfg.IsSet():
		return cfg.Check()
	case cfg.Models != nil:
		return setting.Errorf("trainer.models", " applies only to a node's configuration; remove it, "+
			"because an experiment has a single model")
	case t.data.Train.Targets != 1:
		return setting.Errorf("data", ": a trainer requires examples with one label each")
	}
	first, err := a.ReadExternal(t.exp.Head, t.data.Train.Input, t.data.Train.Classes, t.data.Schema)
	if err != nil {
		return err
	}
	first.External.Job = jobName
	first.External.Code = nil // an experiment runs the code as it is now, and records its digests
	s := t.exp.settings()
	if err := s.FitTo(first.External); err != nil {
		return err
	}
	// Under attack, the statistics stay in the delta, where they are forged as for built-in FedAvg.
	attacked := t.exp.Fleet.Liars.Attack != "" || t.exp.Own.Attack != nil
	if t.exp.hasExternalStrategy() && s.Privacy.Clip == 0 && !attacked {
		s.Running = first.External.Running() // a variance often changes by more than the grid's range
	}
	t.trainers = &trainerPool{initialParams: first, runningStats: s.Running, states: nodeStates{}}
	if len(t.exp.Settings) > 0 {
		// The encoding error can be ignored here, because invalid settings are rejected when the
		// algorithm is built.
		t.trainers.settings, _ = json.Marshal(t.exp.Settings)
	}
	cfg.Env = append(singleThreaded(), cfg.Env...)
	for i := range t.cfg.Workers {
		cfg := cfg
		cfg.Env = slices.Concat(cfg.Env, t.cfg.workerEnv(i))
		p := trainer.New(cfg)
		p.Output = t.output(fmt.Sprint("trainer-", len(t.trainers.programs)))
		p.Workers = t.cfg.Workers
		p.Nodes, p.Schema, p.Trained = t.names, t.data.Schema, t.trainers.recordMetrics
		t.trainers.programs = append(t.trainers.programs, p)
	}
	return cfg.Check()
}

// singleThreaded returns the variables that limit a process to one thread. The workers already use
// all cores, and results must not depend on their number.
func singleThreaded() []string { return []string{"OMP_NUM_THREADS=1", "OPENBLAS_NUM_THREADS=1"} }

// program returns a worker's trainer process, or nil for a built-in model.
func (p *trainerPool) program(worker int) *trainer.Program {
	if p == nil {
		return nil
	}
	return p.programs[worker]
}

func (p *trainerPool) close() {
	if p != nil {
		for _, program := range p.programs {
			// Ignore the error. At worst, the trainer process leaves temporary files behind.
			_ = program.Close()
		}
	}
}

// initialParams returns the parameters that the run starts from.
func (t *trial) initialParams() []float32 {
	if t.trainers != nil {
		return t.trainers.initialParams.Params
	}
	return t.algorithm.Initial(t.data.Statistics, t.cfg.Seed)
}

// serverIndex is passed instead of a node index when work is not done on behalf of any node, for
// example when the global model is evaluated.
const serverIndex = -1

// share returns the model with the given parameters. It returns the same value for the same slice,
// so that each trainer receives the parameters only once. A run never modifies them, because each
// round makes a new model.
func (p *trainerPool) share(params []float32) (_ *trainer.SharedModel, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shared == nil || !p.shared.Has(params) {
		m := *p.initialParams
		m.Params = params
		p.shared, err = trainer.Share(&m)
	}
	return p.shared, err
}

// withSession opens a session on the trainer process p for the given model parameters and node. It
// passes the session to the callback, and closes the session when the callback returns.
func (t *trial) withSession(
	p *trainer.Program, params []float32, node int, round uint64, use func(*trainer.Session) error,
) error {
	m, err := t.trainers.share(params)
	if err != nil {
		return err
	}
	who := trainer.Caller{Job: jobName, Round: round}
	if node != serverIndex {
		who.Node = t.names[node]
	}
	s := p.OpenShared(m, who)
	defer s.Close()
	s.Settings, s.Reports = t.trainers.settings, true
	s.Rounds = uint64(t.rounds)
	s.Personal = t.trainers.stateOf(node)
	return use(s)
}

// trainerTimeout limits a trainer's work for one node in one round.
const trainerTimeout = time.Hour

// update computes a node's update, using the worker's trainer process if the model is external. It
// also returns the trainer's new state for the node, which the caller passes to storeState.
func (w *worker) update(
	ctx context.Context, node int, work fedavg.Work,
) (u *fedavg.Update, state []byte, err error) {
	w.trial.privacy.protect(node, &work)
	if w.program == nil {
		u, err = w.client.Update(ctx, work)
		return u, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, trainerTimeout)
	defer cancel()
	err = w.trial.withSession(w.program, work.Global, node, work.Round,
		func(s *trainer.Session) error {
			s.X, s.Y, s.Source, work.Trainer = work.X, work.Y, work.Source, s
			if w.assignment != nil {
				work.Trainer = assignedSession{s, w}
			}
			if w.direct != nil {
				work.Trainer = directSession{s, w}
			}
			u, err = w.client.Update(ctx, work)
			state = s.Personal
			return err
		})
	return u, state, err
}

// predictor returns a predictor for params. For an external model, it uses the given node's
// personal state. The predictor is safe for concurrent use.
func (t *trial) predictor(ctx context.Context, params []float32, node int) *task.Asking {
	if t.trainers == nil {
		p := model.NewPredictor(t.algorithm.Network, params)
		return &task.Asking{Ask: func(x, out []float32) error { p.Predict(x, out); return nil }}
	}
	var turn atomic.Int32
	turn.Store(int32(max(node, 0))) // spreads the nodes over the processes
	round := uint64(cmp.Or(t.evaluated, t.result.Rounds))
	return &task.Asking{Ask: func(x, out []float32) error {
		program := t.trainers.program(int(turn.Add(1)) % t.cfg.Workers)
		return t.withSession(program, params, node, round, func(s *trainer.Session) error {
			err := s.Predict(ctx, x, out)
			t.trainers.mu.Lock()
			defer t.trainers.mu.Unlock()
			t.trainers.predicted = append(t.trainers.predicted, s.Exact.Warnings...)
			return err
		})
	}}
}

// lacksAccuracy reports whether the evaluated rounds have only a loss; see Result.LossOnly.
func (t *trial) lacksAccuracy() bool {
	if t.exp.usesTrainerData() {
		return !t.trainers.hasCorrect &&
			!slices.ContainsFunc(t.result.Series,
				func(m Measurement) bool { return m.Accuracy > 0 })
	}
	return t.hasTextLabel()
}

// encodeModel returns the contents of the model file for params.
func (t *trial) encodeModel(params []float32) ([]byte, error) {
	if t.trainers == nil && isLongRegression(t.data) {
		return encodeInTargetUnits(t.algorithm.Network, params, t.data.Statistics)
	}
	if t.trainers == nil {
		return model.EncodeTrained(t.algorithm.Network, params, t.data.Schema, t.data.Statistics)
	}
	m := *t.trainers.initialParams
	m.Params = params
	if t.data.Schema != nil {
		m.Name, m.Variant = t.data.Schema.Name, model.VariantFloat32
		m.Schema, m.Statistics = t.data.Schema, t.data.Statistics
	}
	return m.Encode()
}
