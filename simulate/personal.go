package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate/federation"

	"golang.org/x/sync/errgroup"
)

// PersonalSettings configure the evaluation of each node on its own examples. It takes place in
// the last round, or in each evaluated round if evaluation.every is set.
type PersonalSettings struct {
	// Fraction of each node's examples that is held out for evaluation. With 0, the nodes are
	// evaluated on the test set.
	Holdout float64 `json:"holdout,omitempty" yaml:"holdout"`
	// Epochs of local fine-tuning before the evaluation. The default is 0.
	Epochs int `json:"epochs,omitempty" yaml:"epochs"`
}

// Personal summarises the accuracy of the federated and personal models on each node's held-out
// examples. It does so for every task, whereas Result.PerNode uses the task's primary metric.
type Personal struct {
	// Nodes is the number of nodes that were evaluated. A node needs at least two examples, so that
	// one can be held out.
	Nodes  int    `json:"nodes"`
	Global Spread `json:"global"` // the final federated model
	// Own describes the nodes' personal models, including personal layers and fine-tuning.
	Own Spread `json:"own"`
}

// hasPersonalLayers reports whether each node keeps a part of the model to itself.
func (t *trial) hasPersonalLayers() bool {
	_, personal := t.algorithm.Strategy.(fedavg.Personal)
	return personal || t.trainers != nil && len(t.trainers.initialParams.External.Personal) > 0
}

// defersOwnModels reports whether the nodes have own models that only the last round evaluates.
// Evaluating all nodes costs much more than training a few.
func (t *trial) defersOwnModels() bool {
	// With validation, any round may be released, and Result.Personal has only held-out accuracies.
	anyRound := t.validator != nil && (t.holdout == nil || t.data.LabelKind() == schemas.Numeric)
	return t.defersMetrics() && !anyRound && !t.exp.usesTrainerData() &&
		(t.holdout != nil || t.hasPersonalLayers())
}

// evaluateOwnModels records the current round's metrics of the nodes' own models, if they have any.
func (t *trial) evaluateOwnModels(ctx context.Context, last bool) error {
	const unused = "these metrics are for the federated model without the personal layers, which " +
		"no node uses; to evaluate the nodes' own models, "
	switch {
	case t.holdout == nil && !t.hasPersonalLayers():
	case t.hasTextLabel():
		t.warn("the loss is that of the federated model without the nodes' personal tensors")
	case t.result.Fidelity != Math:
		t.warn(unused + "use the math fidelity")
	case t.holdout == nil && t.exp.usesTrainerData():
		// The trainer's evaluation has already used the personal tensors.
	case t.holdout == nil && t.data.Test.Targets != 1:
		t.warn(unused + "set evaluation.personal.holdout")
	case t.holdout == nil && t.lacksTestOwners():
		t.warn(unused + "give the test examples' clients (client_test in an .npz file), or set " +
			"evaluation.personal.holdout")
	case last || !t.defersOwnModels():
		err := t.engine.measurePersonal(ctx)
		if !errors.Is(err, model.ErrDiverged) {
			return err
		}
		// Fine-tuning does not affect the federated model, so training can continue.
		t.warn("personal models were not evaluated, because fine-tuning diverged")
	}
	return nil
}

// evaluatePersonal evaluates the nodes' own models of the final model, unless its round has already
// done so.
func (e *syncEngine) evaluatePersonal(ctx context.Context) error {
	t := e.trial
	r := t.result
	if t.ownRows != nil && cmp.Or(r.ReleasedRound, r.Rounds) == r.Rounds {
		return nil
	}
	if t.holdout == nil && (!t.hasPersonalLayers() || t.hasTextLabel() || t.exp.usesTrainerData() ||
		t.data.Test.Targets != 1 || t.lacksTestOwners()) {
		return nil // evaluateOwnModels has said why
	}
	return e.measurePersonal(ctx)
}

// measurePersonal evaluates every node on its held-out examples. If the experiment holds none out,
// each node gets the test examples that resemble its training examples.
func (e *syncEngine) measurePersonal(ctx context.Context) error {
	t := e.trial
	t.ownRows = nil
	t.result.Personal = nil
	examples := t.holdout
	if examples == nil {
		examples = t.testExamplesOfNodes()
	}
	federated := make([]NodeResult, len(examples))
	own := make([]NodeResult, len(examples))
	var next atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for _, w := range e.workers {
		g.Go(func() error {
			for i := int(next.Add(1)) - 1; i < len(own); i = int(next.Add(1)) - 1 {
				ofFederated, ofOwn, err := w.evaluatePersonal(ctx, e, i, examples[i])
				if err != nil {
					return fmt.Errorf("personal accuracy of %s: %w", federation.NodeName(i), err)
				}
				federated[i] = t.nodeRow(i, FederatedModel, len(examples[i]), ofFederated)
				own[i] = t.nodeRow(i, PersonalModel, len(examples[i]), ofOwn)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if t.holdout != nil {
		own = append(federated, own...)
	}
	return t.recordOwnRows(own)
}

// recordOwnRows keeps the results of the nodes' own models, and records their summaries.
func (t *trial) recordOwnRows(rows []NodeResult) error {
	if !slices.ContainsFunc(rows, func(row NodeResult) bool { return row.TestExamples > 0 }) {
		return errors.New("cannot measure personal accuracy: no node has at least two examples, " +
			"one for training and one for evaluation")
	}
	t.ownRows = rows
	t.recordRoundMetrics(t.nodeResults(rows).PersonalMetrics())
	if t.holdout == nil {
		return nil
	}
	n := &NodeResults{Metric: accuracyMetric, Rows: rows}
	n.summarise()
	t.result.Personal = &Personal{Nodes: len(n.Ranked(PersonalModel)),
		Global: n.Summaries[FederatedModel], Own: n.Summaries[PersonalModel]}
	return nil
}

// evaluatePersonal returns the metrics of a node's personal model on its held-out or test examples.
// On held-out examples, it also evaluates the federated model.
func (w *worker) evaluatePersonal(
	ctx context.Context, e *syncEngine, node int, examples []int32,
) (federated, own map[string]float64, err error) {
	t := w.trial
	if len(examples) == 0 {
		return nil, nil, nil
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
			return nil, nil, err
		}
	}
	var has [][]int32
	if t.holdout != nil {
		w.loadExamples("held", node, examples)
	} else {
		w.x, w.y = w.x[:0], w.y[:0]
		for _, i := range examples {
			w.x = append(w.x, t.data.TestFeatures(int(i), int(i)+1)...)
			w.y = append(w.y, t.data.Test.Y[i])
			if t.data.TestHas != nil {
				has = append(has, t.data.TestHas[i])
			}
		}
	}
	labelTask := t.task()
	out := make([]float32, len(examples)*t.algorithm.Network.Outputs())
	measure := func(p *task.Asking) map[string]float64 {
		task.Outputs(labelTask, p).Predict(w.x, out)
		task.LeaveOut(out, task.RuledOut(labelTask, has))
		err = cmp.Or(err, p.Err())
		return t.nodeMetrics(labelTask, out, w.y)
	}
	if t.holdout != nil {
		federated = measure(t.predictor(ctx, e.global, serverIndex))
	}
	own = measure(t.predictor(ctx, params, node))
	return federated, own, err
}
