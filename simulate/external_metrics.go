package simulate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/job/trainer"
	"choir.example/model"
)

// recordMetrics keeps the metrics of a node's training until its update is counted.
func (p *trainerPool) recordMetrics(who trainer.Caller, r trainer.ExactMetrics) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest == nil {
		p.latest = map[string]trainer.ExactMetrics{}
	}
	p.latest[who.Node] = r
}

// reportOf returns the metrics of a node's latest training.
func (p *trainerPool) reportOf(node string) trainer.ExactMetrics {
	if p == nil {
		return trainer.ExactMetrics{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest[node]
}

// count adds the training metrics of counted updates to the current round.
func (p *trainerPool) count(reports ...trainer.ExactMetrics) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counted = append(p.counted, reports...)
}

// recordTraining records the mean training metrics of the current round's updates.
func (t *trial) recordTraining() {
	if p := t.trainers; p != nil && p.counted != nil {
		p.trained, p.counted = t.meanOf(p.counted), nil
		t.recordRoundMetrics(p.trained)
	}
}

// recordPredictions records the warnings of the trainer's predictions since the previous call.
func (t *trial) recordPredictions() {
	if p := t.trainers; p != nil {
		for _, warning := range trainer.WarningsOf([]trainer.ExactMetrics{{Warnings: p.predicted}}) {
			t.warn(warning)
		}
		p.predicted = nil
	}
}

// meanOf returns each metric's mean, weighted by examples, and records the warnings.
func (t *trial) meanOf(reports []trainer.ExactMetrics) map[string]float64 {
	terms, examples := map[string][]float64{}, map[string]float64{}
	for _, r := range reports {
		for name, v := range r.Metrics {
			terms[name] = append(terms[name], v*float64(r.Examples))
			examples[name] += float64(r.Examples)
		}
	}
	means := map[string]float64{}
	for name, list := range terms {
		slices.Sort(list) // the sum must not depend on which worker finished first
		for _, term := range list {
			means[name] += term
		}
		means[name] /= examples[name]
	}
	for _, warning := range trainer.WarningsOf(reports) {
		t.warn(warning)
	}
	return means
}

// addMetricsTo adds the trainer's custom metrics to a result. Call it after the last round.
func (p *trainerPool) addMetricsTo(r *Result) {
	if p != nil {
		r.Metrics = map[string]float64{}
		maps.Copy(r.Metrics, p.evaluated)
		maps.Copy(r.Metrics, p.trained)
	}
}

// evaluateNodes has the trainer evaluate a round's model on each node's data, with the node's
// personal tensors. It records the custom metrics, and returns the sum and each node's accuracy.
func (t *trial) evaluateNodes(
	ctx context.Context, round int, params []float32,
) (sum model.Evaluation, accuracies []float64, err error) {
	var reports []trainer.ExactMetrics
	for node := range t.names {
		err := t.withSession(t.trainers.program(0), params, node, uint64(round),
			func(s *trainer.Session) error {
				e, err := s.Evaluate(ctx)
				if e.Examples > 0 {
					if e.MeanLoss() >= eval.MaxCrossEntropy {
						t.warn(fmt.Sprintf("an evaluator's loss is capped at %d; report a larger one in "+
							"task.metrics", eval.MaxCrossEntropy))
					}
					sum.Add(e)
					reports, accuracies = append(reports, s.Exact), append(accuracies, e.Accuracy())
				}
				return err
			})
		if err != nil {
			return sum, nil, err
		}
	}
	t.trainers.evaluated = t.meanOf(reports)
	for _, name := range slices.Sorted(maps.Keys(t.trainers.evaluated)) {
		t.recordMetric(t.evaluationName(name), t.trainers.evaluated[name])
	}
	return sum, accuracies, nil
}

// reservedName matches choir's metric prefixes, the columns that reports add to pointColumns, and
// names that a spreadsheet would read as a formula.
var reservedName = regexp.MustCompile(`^((eval|server|validation|personal|settings|rounds_to)\.|` +
	`[-+@]|(setup|name|seed|fidelity|rounds|seconds|diverged|skipped_rounds|log_loss|backdoor)$)`)

// evaluationName adds "eval." to the name of an evaluator's metric if choir uses that name itself.
func (t *trial) evaluationName(name string) string {
	_, taken := t.details.Metrics[name]
	if taken || slices.Contains(pointColumns, name) || reservedName.MatchString(name) {
		return "eval." + name
	}
	return name
}

// evaluateTrainerData evaluates a round's model on the trainer's own data.
func (t *trial) evaluateTrainerData(
	ctx context.Context, round int, params []float32,
) (Measured, error) {
	sum, accuracies, err := t.evaluateNodes(ctx, round, params)
	if err != nil {
		return Measured{}, err
	}
	if t.hasPersonalLayers() && t.result.Fidelity == Math && sum.Correct > 0 {
		t.recordPersonal(sum.Accuracy(), spreadOf(accuracies))
	}
	return Measured{Accuracy: sum.Accuracy(), Loss: sum.MeanLoss()}, nil
}

// runEvaluator calls the trainer's evaluator, if it has one, in an experiment whose data choir
// holds. The run does not depend on the result, so a failure of the evaluator is only a warning.
func (t *trial) runEvaluator(ctx context.Context, round int, params []float32) error {
	if t.trainers == nil || !slices.ContainsFunc(t.trainers.programs, (*trainer.Program).Evaluates) {
		return nil
	}
	t.trainers.evaluated = nil
	sum, _, err := t.evaluateNodes(ctx, round, params)
	switch failure, failed := errors.AsType[*trainer.Error](err); {
	case failed && ctx.Err() == nil:
		t.warn("the trainer's evaluator failed, so its metrics are missing: " + failure.Err.Error())
	case err != nil:
		return err
	case sum.Examples == 0:
		t.warn("the trainer's evaluator returned 0 examples, so its metrics were dropped")
	default:
		metrics := map[string]float64{"eval.loss": sum.MeanLoss()}
		if sum.Correct > 0 {
			metrics["eval.accuracy"] = sum.Accuracy()
		}
		maps.Copy(metrics, t.details.Metrics) // task.metrics with these names take precedence
		t.details.Metrics = metrics
	}
	return nil
}
