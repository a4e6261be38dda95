package simulate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/trainer"
	"choir.example/model"
)

// assignment holds an external strategy's settings for one node in one round, and receives that
// node's metrics. Only the worker that trains the node modifies it.
type assignment struct {
	rate, mu      float64 // 0 keeps the experiment's setting
	epochs, steps int     // 0 keeps the experiment's setting
	forTrainer    []byte  // the experiment's trainer settings with the strategy's added, as JSON
	metrics       map[string]any
	// runningStats holds the trained values that bypass the quantisation grid, by parameter index.
	runningStats map[int]float32
}

// maxAssignedWork limits the epochs or steps of an assignment. A larger number is probably a bug.
const maxAssignedWork = 1_000_000

// newAssignment validates the settings that a strategy sends to a node.
func (t *trial) newAssignment(settings map[string]json.RawMessage) (_ *assignment, err error) {
	a := &assignment{metrics: map[string]any{}, runningStats: map[int]float32{}}
	merged := map[string]any{}
	maps.Copy(merged, t.exp.Settings)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		merged[key] = settings[key]
		var v float64
		isNumber := json.Unmarshal(settings[key], &v) == nil
		valid := v >= 1 && v <= maxAssignedWork && v == math.Floor(v)
		expected := fmt.Sprint("an integer from 1 to ", maxAssignedWork)
		switch key {
		case "epochs":
			a.epochs = int(v)
		case "steps":
			a.steps = int(v)
		case "learning_rate":
			a.rate, valid, expected = v, v > 0, "a number above 0"
		case "mu":
			a.mu, valid, expected = v, v >= 0, "a number of at least 0"
		default:
			if t.trainers != nil {
				continue
			}
			return nil, fmt.Errorf("built-in models have no setting %.40q; expected learning_rate, "+
				"epochs, steps or mu", key)
		}
		if !isNumber || !valid {
			return nil, fmt.Errorf("%s is %.40s; expected %s", key, settings[key], expected)
		}
	}
	switch {
	case a.steps == 0:
	case a.epochs > 0:
		return nil, fmt.Errorf("epochs is %d and steps is %d; set only one of them", a.epochs, a.steps)
	case t.exp.Fleet.Partial:
		return nil, errors.New("fleet.partial lets slow nodes run fewer epochs; set epochs, not steps")
	default:
		a.epochs = 1 // see epochExamples
	}
	a.forTrainer, err = json.Marshal(merged)
	return a, err
}

// apply overrides the learning rate and the steps. The epochs come from the participant, because
// a straggler may finish fewer. A nil assignment changes nothing.
func (a *assignment) apply(cfg *model.TrainConfig) {
	if a == nil {
		return
	}
	cfg.Rate = cmp.Or(a.rate, cfg.Rate)
	if a.epochs > 0 {
		cfg.Steps = a.steps
	}
}

// assignedSession is a trainer that follows its worker's current assignment.
type assignedSession struct {
	*trainer.Session
	worker *worker
}

// Train implements fedavg.Trainer. It records the trainer's metrics and running statistics.
func (s assignedSession) Train(
	ctx context.Context, cfg fedavg.LocalConfig, take func(at int, params []float32),
) (steps, examples int, err error) {
	a := s.worker.assignment
	s.Settings = a.forTrainer
	steps, examples, err = s.Session.Train(ctx, cfg, func(at int, params []float32) {
		for _, r := range s.worker.trial.trainers.runningStats {
			for k := max(r.From, at); k < min(r.To, at+len(params)); k++ {
				a.runningStats[k] = params[k-at]
			}
		}
		take(at, params)
	})
	maps.Copy(a.metrics, s.Reported)
	return steps, examples, err
}

// assignedTraining is the strategy of one worker's client. It trains with the worker's current
// assignment.
type assignedTraining struct {
	fedavg.Strategy
	worker *worker
}

// Local implements fedavg.Strategy.
func (s assignedTraining) Local(l *fedavg.Local) error {
	a := s.worker.assignment
	a.apply(&l.Config)
	if err := (fedavg.FedProx{Mu: a.mu}).Local(l); err != nil {
		return err
	}
	a.metrics["steps"] = l.Trained.Steps
	if s.worker.program == nil {
		a.metrics["loss"] = l.Trained.Loss
	}
	return nil
}

// algorithm returns the algorithm for the worker's client.
func (w *worker) algorithm() *fedavg.Algorithm {
	if w.trial.strategy == nil {
		return w.trial.algorithm
	}
	a := *w.trial.algorithm
	a.Strategy = assignedTraining{a.Strategy, w}
	return &a
}
