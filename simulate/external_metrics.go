package simulate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"sync"

	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/trainer"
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
// personal tensors. It records the custom metrics and each node's results, and returns the total.
func (t *trial) evaluateNodes(
	ctx context.Context, round int, params []float32,
) (total trainer.ExactMetrics, err error) {
	t.trainers.nodeRows = nil
	each, err := t.evaluateEach(ctx, round, params)
	if err != nil {
		return total, err
	}
	reports := slices.DeleteFunc(slices.Clone(each),
		func(r trainer.ExactMetrics) bool { return r.Examples == 0 })
	total = totalOf(reports)
	if total.HasCorrect &&
		slices.ContainsFunc(reports, func(r trainer.ExactMetrics) bool { return r.Uncounted }) {
		t.warn("the accuracy omits the nodes whose evaluator does not count correct predictions")
	}
	if total.Examples > 0 {
		for node, r := range each {
			t.trainers.nodeRows = append(t.trainers.nodeRows,
				t.evaluatorRow(node, r, total.HasCorrect))
		}
	}
	t.trainers.evaluated = t.meanOf(reports)
	for _, name := range slices.Sorted(maps.Keys(t.trainers.evaluated)) {
		t.recordMetric(t.evaluationName(name), t.trainers.evaluated[name])
	}
	return total, nil
}

// evaluateEach returns the evaluator's results for each node. A node always has the same worker,
// so an evaluator with state gives repeatable results. Each worker stops at its own first failure,
// so the first error is the same for any number of workers.
func (t *trial) evaluateEach(
	ctx context.Context, round int, params []float32,
) ([]trainer.ExactMetrics, error) {
	each := make([]trainer.ExactMetrics, len(t.names))
	errs := make([]error, len(each))
	var workers sync.WaitGroup
	for first, p := range t.trainers.programs {
		workers.Go(func() {
			for node := first; node < len(each); node += len(t.trainers.programs) {
				seed := seeds.Derive("choir/evaluate/v1", t.cfg.Seed, t.names[node], uint64(round))
				errs[node] = t.withSession(p, params, node, uint64(round),
					func(s *trainer.Session) error {
						s.EvaluationSeed = max(uint32(seed), 1)
						_, err := s.Evaluate(ctx)
						each[node] = s.Exact
						return err
					})
				if errs[node] != nil {
					return
				}
			}
		})
	}
	workers.Wait()
	return each, cmp.Or(errs...)
}

// totalOf combines evaluations that have examples, without their custom metrics. The accuracy
// covers only those that count correct predictions. The total has no loss if any of them lacks one.
func totalOf(reports []trainer.ExactMetrics) (total trainer.ExactMetrics) {
	counted := 0
	for _, r := range reports {
		if !r.Uncounted {
			counted += r.Examples
		}
		total.Examples += r.Examples
		total.Correct += r.Correct
		total.HasCorrect = total.HasCorrect || r.HasCorrect
		total.NoLoss = total.NoLoss || r.NoLoss
		// Keep a running mean, because a sum of large losses could overflow.
		share := float64(r.Examples) / float64(total.Examples)
		total.Loss += float64((r.Loss - total.Loss) * share)
	}
	total.Accuracy = total.Correct / float64(max(counted, 1))
	if total.NoLoss {
		total.Loss = 0
	}
	return total
}

// evaluatorRow returns the evaluator's results for one node, under the names that the round's
// metrics have. If choir holds the data, the evaluator's number of examples is a metric too.
func (t *trial) evaluatorRow(node int, e trainer.ExactMetrics, hasAccuracy bool) NodeResult {
	kind := FederatedModel
	if t.hasPersonalLayers() && t.result.Fidelity == Math {
		kind = PersonalModel
	}
	if e.Examples == 0 {
		return t.nodeRow(node, kind, 0, nil)
	}
	metrics := map[string]float64{}
	prefix := ""
	if !t.exp.usesTrainerData() {
		prefix = "eval."
		metrics["eval.examples"] = float64(e.Examples)
	}
	if !e.NoLoss {
		metrics[prefix+"loss"] = e.Loss
	}
	if hasAccuracy && !e.Uncounted {
		metrics[prefix+accuracyMetric] = e.Accuracy
	}
	for name, v := range e.Metrics {
		if name = t.evaluationName(name); slices.Contains(nodeColumns, name) {
			name = "eval." + name
		}
		metrics[name] = v
	}
	return t.nodeRow(node, kind, e.Examples, metrics)
}

// reservedName matches choir's metric prefixes, the columns that reports add to pointColumns, and
// names that a spreadsheet would read as a formula.
var reservedName = regexp.MustCompile(`^((eval|server|validation|personal|nodes|settings|` +
	`rounds_to|best)\.|[-+@]|` +
	`(setup|name|seed|fidelity|rounds|seconds|diverged|skipped_rounds|log_loss|backdoor)$)`)

// evaluationName adds "eval." to the name of an evaluator's metric if choir uses that name itself.
func (t *trial) evaluationName(name string) string {
	_, taken := t.details.Metrics[name]
	if taken || slices.Contains(pointColumns, name) || reservedName.MatchString(name) {
		return "eval." + name
	}
	return name
}

// unmeasuredNote explains why a trainer with its own data gives no metrics.
const unmeasuredNote = "the trainer evaluated no examples; for metrics, add a @choir.evaluator " +
	"function (in Flower, evaluate) that returns the number of examples, the number of correct " +
	"predictions (or None) and the mean loss"

// evaluateTrainerData evaluates a round's model on the trainer's own data.
func (t *trial) evaluateTrainerData(
	ctx context.Context, round int, params []float32,
) (Measured, error) {
	total, err := t.evaluateNodes(ctx, round, params)
	if err != nil {
		return Measured{}, err
	}
	t.recordRoundMetrics(t.nodeResults(t.trainers.nodeRows).PersonalMetrics())
	t.trainers.hasCorrect = total.HasCorrect
	return Measured{Accuracy: total.Accuracy, Loss: total.Loss, NoLoss: total.NoLoss,
		Unmeasured: total.Examples == 0}, nil
}

// runEvaluator calls the trainer's evaluator, if it has one, in an experiment whose data choir
// holds. The run does not depend on the result, so a failure of the evaluator is only a warning.
func (t *trial) runEvaluator(ctx context.Context, round int, params []float32) error {
	if t.trainers == nil || !slices.ContainsFunc(t.trainers.programs, (*trainer.Program).Evaluates) {
		return nil
	}
	t.trainers.evaluated = nil
	total, err := t.evaluateNodes(ctx, round, params)
	switch failure, failed := errors.AsType[*trainer.Error](err); {
	case failed && ctx.Err() == nil:
		t.warn("the trainer's evaluator failed, so its metrics are missing: " + failure.Err.Error())
	case err != nil:
		return err
	case total.Examples == 0:
		t.warn("the trainer's evaluator returned 0 examples, so its metrics were dropped")
	default:
		metrics := map[string]float64{}
		if !total.NoLoss {
			metrics["eval.loss"] = total.Loss
		}
		if total.HasCorrect {
			metrics["eval.accuracy"] = total.Accuracy
		}
		maps.Copy(metrics, t.details.Metrics) // task.metrics with these names take precedence
		t.details.Metrics = metrics
	}
	return nil
}
