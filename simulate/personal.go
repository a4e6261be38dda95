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
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"

	"golang.org/x/sync/errgroup"
)

// PersonalSettings configure the evaluation of each node on its own examples. It takes place in
// the last round, or in each evaluated round if evaluation.every is set.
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
		t.result.Personal = nil
		err := t.engine.measurePersonal(ctx)
		if !errors.Is(err, model.ErrDiverged) {
			return err
		}
		// Fine-tuning does not affect the federated model, so training can continue.
		t.warn("personal models were not evaluated, because fine-tuning diverged")
	}
	return nil
}

// evaluatePersonal sets Result.Personal for the final model, unless its round has already done so.
func (e *syncEngine) evaluatePersonal(ctx context.Context) error {
	r := e.trial.result
	if e.trial.holdout == nil || r.Personal != nil && cmp.Or(r.ReleasedRound, r.Rounds) == r.Rounds {
		return nil
	}
	return e.measurePersonal(ctx)
}

// nodeScore holds the results of one node on its held-out or test examples.
type nodeScore struct {
	labels, global, own float64          // numbers of labels and of each model's correct predictions
	regression          model.Evaluation // results of the own model, if the label is numeric
}

// measurePersonal evaluates every node on its held-out examples. If the experiment holds none out,
// each node gets the test examples that resemble its training examples.
func (e *syncEngine) measurePersonal(ctx context.Context) error {
	examples := e.trial.holdout
	if examples == nil {
		examples = e.trial.testExamplesOfNodes()
	}
	scores := make([]nodeScore, len(examples))
	var next atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for _, w := range e.workers {
		g.Go(func() (err error) {
			for i := next.Add(1) - 1; i < int64(len(scores)); i = next.Add(1) - 1 {
				if scores[i], err = w.evaluatePersonal(ctx, e, int(i), examples[i]); err != nil {
					return fmt.Errorf("personal accuracy of %s: %w", federation.NodeName(int(i)), err)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return e.trial.recordScores(scores)
}

// lacksTestOwners reports whether the nodes are real clients whose test examples are unknown.
func (t *trial) lacksTestOwners() bool {
	_, byColumn := t.partitioner.(partition.Column)
	return byColumn && (!t.partitionedByOwner() || t.data.TestOwners == nil)
}

// testExamplesOfNodes divides the indices of the test examples among the nodes.
func (t *trial) testExamplesOfNodes() [][]int32 {
	if t.testParts != nil {
		return t.testParts
	}
	t.testParts = make([][]int32, len(t.parts))
	for i, node := range t.nodesOf(t.data.Test.Y, t.data.TestOwners) {
		if t.distorter != nil {
			node = i % len(t.parts) // see distortTest
		}
		t.testParts[node] = append(t.testParts[node], int32(i))
	}
	return t.testParts
}

// recordScores summarises the nodes' results.
func (t *trial) recordScores(scores []nodeScore) error {
	var global, own []float64
	var sum nodeScore
	for _, s := range scores {
		if s.labels > 0 {
			global, own = append(global, s.global/s.labels), append(own, s.own/s.labels)
			sum.labels, sum.own = sum.labels+s.labels, sum.own+s.own
			sum.regression.Add(s.regression)
		}
	}
	if own == nil {
		return fmt.Errorf("cannot measure personal accuracy: no node has at least two examples, one " +
			"for training and one for evaluation")
	}
	p := &Personal{Nodes: len(own), Global: spreadOf(global), Own: spreadOf(own)}
	if t.holdout != nil {
		t.result.Personal = p
	}
	switch {
	case sum.regression.Examples > 0:
		if v := task.Values(t.task(), &sum.regression); v != nil && v[0] != task.Unknown {
			t.recordMetric("personal."+t.task().Figures()[0].Key, float64(v[0])/1e6)
		}
	case t.holdout != nil:
		t.recordPersonal(p.Own.Mean, p.Own)
		t.recordMetric("personal.global_accuracy", p.Global.Mean)
	default:
		// Weight all test examples equally, so that the result is comparable with a test accuracy.
		t.recordPersonal(sum.own/sum.labels, p.Own)
	}
	return nil
}

// recordPersonal records the accuracy of the nodes' own models, and its spread over the nodes.
func (t *trial) recordPersonal(accuracy float64, s Spread) {
	t.recordRoundMetrics(map[string]float64{"personal.accuracy": accuracy,
		"personal.deviation": s.Deviation, "personal.worst": s.Worst})
}

// evaluatePersonal evaluates a node's personal model on its held-out or test examples. On held-out
// examples, it also evaluates the federated model.
func (w *worker) evaluatePersonal(
	ctx context.Context, e *syncEngine, node int, examples []int32,
) (s nodeScore, err error) {
	t := w.trial
	if len(examples) == 0 {
		return s, nil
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
			return s, err
		}
	}
	if t.holdout != nil {
		w.loadExamples("held", node, examples)
	} else {
		w.x, w.y = w.x[:0], w.y[:0]
		for _, i := range examples {
			w.x = append(w.x, t.data.TestFeatures(int(i), int(i)+1)...)
			w.y = append(w.y, t.data.Test.Y[i])
		}
	}
	classes := t.algorithm.Network.Outputs() / max(t.data.Train.Targets, 1)
	out := make([]float32, len(w.y)*classes)
	correct := func(p *task.Asking) float64 {
		p.Predict(w.x, out)
		err = cmp.Or(err, p.Err())
		return t.score(out, classes, w.y).Accuracy
	}
	if t.holdout != nil {
		s.global = correct(t.predictor(ctx, e.global, serverIndex))
	}
	s.labels, s.own = float64(len(w.y)), correct(t.predictor(ctx, params, node))
	if t.data.LabelKind() == schemas.Numeric {
		s.regression = t.task().Measure(out, w.y)
	}
	return s, err
}
