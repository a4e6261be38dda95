package simulate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval"
	"choir.example/model/task"
	"choir.example/simulate/federation"

	"golang.org/x/sync/errgroup"
)

// PersonalSettings configure the evaluation of each node on its own examples after the last round.
type PersonalSettings struct {
	// Fraction of each node's examples that is held out for evaluation. 0 disables this evaluation.
	Holdout float64 `json:"holdout,omitempty" yaml:"holdout"`
	// Epochs of local fine-tuning before the evaluation. The default is 0.
	Epochs int `json:"epochs,omitempty" yaml:"epochs"`
}

// Personal holds the accuracy of the federated and personal models, measured on each node's
// held-out examples.
type Personal struct {
	// Nodes is the number of nodes that were evaluated. A node needs at least two examples, so that
	// one can be held out.
	Nodes  int    `json:"nodes"`
	Global Spread `json:"global"` // accuracy of the final federated model
	// Own is the accuracy of the nodes' personal models, including personal layers and fine-tuning.
	Own Spread `json:"own"`
}

// Spread summarises a metric across nodes, giving each node equal weight.
type Spread struct {
	Mean      float64 `json:"mean"`
	Deviation float64 `json:"deviation"` // standard deviation
	Worst     float64 `json:"worst"`     // lowest value
}

// spreadOf summarises values, which must not be empty.
func spreadOf(values []float64) Spread {
	mean, stdDev := eval.MeanStdDev(values)
	return Spread{Mean: mean, Deviation: stdDev, Worst: slices.Min(values)}
}

// evaluatePersonal evaluates every node on its held-out examples, if the experiment has any.
func (e *syncEngine) evaluatePersonal(ctx context.Context) error {
	held := e.trial.holdout
	if held == nil {
		return nil
	}
	global, own := make([]float64, len(held)), make([]float64, len(held))
	var next atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for _, w := range e.workers {
		g.Go(func() (err error) {
			for i := next.Add(1) - 1; i < int64(len(held)); i = next.Add(1) - 1 {
				if global[i], own[i], err = w.evaluatePersonal(ctx, e, int(i)); err != nil {
					return fmt.Errorf("personal accuracy of %s: %w", federation.NodeName(int(i)), err)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	var both [2][]float64
	for i, examples := range held {
		if len(examples) > 0 {
			both[0], both[1] = append(both[0], global[i]), append(both[1], own[i])
		}
	}
	if len(both[0]) == 0 {
		return fmt.Errorf("cannot measure personal accuracy: no node has at least two examples, one " +
			"for training and one for evaluation")
	}
	e.trial.result.Personal = &Personal{Nodes: len(both[0]), Global: spreadOf(both[0]),
		Own: spreadOf(both[1])}
	return nil
}

// evaluatePersonal returns the accuracy of the federated model and of the node's personal model on
// the node's held-out examples.
func (w *worker) evaluatePersonal(
	ctx context.Context, e *syncEngine, node int,
) (global, own float64, err error) {
	t := w.trial
	if len(t.holdout[node]) == 0 {
		return 0, 0, nil
	}
	w.loadExamples("train", node, t.parts[node])
	// Adapt the global parameters to this node. Skip this for an external model, because its
	// trainer process receives the node's personal tensors separately.
	params := e.global
	if w.program == nil {
		if params, err = w.client.Personal(ctx, fedavg.Work{
			Global: e.global, Shared: t.algorithm.Shared(e.state), Memory: e.clientStates.get(node), X: w.x,
			Y: w.y, Source: w.source,
			Seed: seeds.Derive("choir/personal/v1", t.cfg.Seed, federation.NodeName(node), 0),
		}, t.exp.Evaluation.Personal.Epochs); err != nil {
			return 0, 0, err
		}
	}
	w.loadExamples("held", node, t.holdout[node])
	accuracy := func(p task.Predictor) float64 {
		classes := t.algorithm.Network.Outputs() / max(t.data.Train.Targets, 1)
		out := make([]float32, len(w.y)*classes)
		p.Predict(w.x, out)
		return t.score(out, classes, w.y).Accuracy / float64(len(w.y))
	}
	shared, mine := t.predictor(ctx, e.global, serverIndex), t.predictor(ctx, params, node)
	return accuracy(shared), accuracy(mine), cmp.Or(shared.Err(), mine.Err())
}
