package simulate

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

// repeatLastEvaluation has the trainer evaluate the final model if the run resumed after its last
// round. A snapshot has no results per node.
func (t *trial) repeatLastEvaluation(ctx context.Context) error {
	r := t.result
	if t.trainers == nil || t.rounds == 0 || t.evaluated > 0 {
		return nil
	}
	_, err := t.evaluate(ctx, cmp.Or(r.ReleasedRound, r.Rounds), t.lastModel)
	r.LossOnly = t.lacksAccuracy()
	return err
}

// evaluateEveryNode sets Result.PerNode. testOutputs holds the final model's outputs for the test
// set, unless the trainer computes the metrics. served holds the rows from addServedMetrics.
func (t *trial) evaluateEveryNode(testOutputs []float32, served []NodeResult) {
	if t.hasTextLabel() {
		testOutputs = t.textScores
	}
	var rows []NodeResult
	if t.holdout == nil && testOutputs != nil {
		rows = t.federatedRows(testOutputs)
	}
	rows = append(rows, t.ownRows...)
	if t.trainers != nil {
		rows = t.withEvaluatorRows(rows)
	}
	for _, row := range served {
		if t.ownRows != nil {
			row.Model = ServedModel
		}
		rows = append(rows, row)
	}
	if rows == nil {
		return
	}
	if t.data.LabelKind() == schemas.Numeric {
		for _, row := range rows {
			delete(row.Metrics, accuracyMetric) // only Result.Personal has it in regression
		}
	}
	if _, clients := t.partitionValues(); clients != nil {
		for i, row := range rows {
			if row.Node != "" {
				rows[i].Client = clients[t.nodeIndex[row.Node]]
			}
		}
	}
	t.result.PerNode = t.nodeResults(rows)
	if t.trainers != nil {
		t.result.PerNode.EvaluatorMetrics = t.evaluatorMetrics()
	}
}

// evaluatorMetrics returns the sorted names that the evaluator's task.metrics have in its rows.
func (t *trial) evaluatorMetrics() []string {
	all := map[string]float64{}
	for _, row := range t.trainers.nodeRows {
		maps.Copy(all, row.Metrics)
	}
	returned := []string{"eval.examples", "eval.accuracy", "eval.loss"}
	if t.exp.usesTrainerData() {
		returned = []string{accuracyMetric, "loss"}
	}
	for _, name := range returned {
		delete(all, name)
	}
	return slices.Sorted(maps.Keys(all))
}

// nodeResults summarises rows.
func (t *trial) nodeResults(rows []NodeResult) *NodeResults {
	n := &NodeResults{Examples: t.nodeExamples(), Metric: accuracyMetric, Rows: rows}
	if n.Examples == EvaluatorExamples {
		if n.Values(FederatedModel) == nil && n.Values(PersonalModel) == nil {
			n.Metric = "loss"
			n.LowerIsBetter = true
		}
	} else if labelTask := t.task(); !isClassifier(labelTask) {
		primary := labelTask.Figures()[0]
		n.Metric = primary.Key
		n.LowerIsBetter = primary.Lower
	}
	n.summarise()
	return n
}

// isClassifier reports whether a result of trial.task has an accuracy.
func isClassifier(labelTask task.Task) bool {
	return labelTask == nil || slices.ContainsFunc(labelTask.Figures(),
		func(f task.Figure) bool { return f.Key == accuracyMetric })
}

// federatedRows divides the federated model's outputs for the test set among the nodes.
func (t *trial) federatedRows(testOutputs []float32) (rows []NodeResult) {
	set := &t.data.Test
	width := len(testOutputs) / set.Len()
	labelTask := t.task()
	var out, y []float32
	for node, examples := range t.divideTestSet().parts {
		if node == len(t.parts) && len(examples) == 0 {
			break
		}
		out, y = out[:0], y[:0]
		for _, e := range examples {
			out = append(out, testOutputs[int(e)*width:][:width]...)
			y = append(y, set.Y[int(e)*set.Targets:][:set.Targets]...)
		}
		rows = append(rows,
			t.nodeRow(node, FederatedModel, len(examples), t.nodeMetrics(labelTask, out, y)))
	}
	return rows
}

// nodeRow returns a row without the values that are not finite. The index after the last node
// stands for the clients that no node holds.
func (t *trial) nodeRow(node int, model string, tested int, metrics map[string]float64) NodeResult {
	maps.DeleteFunc(metrics,
		func(_ string, v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	row := NodeResult{Model: model, TestExamples: tested, Metrics: metrics}
	if node < len(t.parts) {
		row.Node = t.names[node]
		if !t.exp.lacksExampleCount() {
			row.TrainExamples = len(t.parts[node])
		}
	}
	return row
}

// nodeMetrics returns the metrics of a model's outputs for one node's labels. A classifier gets its
// accuracy, loss and primary metric. Other models get all metrics of their task.
func (t *trial) nodeMetrics(labelTask task.Task, out, y []float32) map[string]float64 {
	if len(y) == 0 {
		return nil
	}
	metrics := map[string]float64{}
	if !t.hasTextLabel() {
		sum := t.score(out, len(out)/len(y), y)
		metrics["loss"] = sum.Loss / float64(len(y))
		metrics[accuracyMetric] = sum.Accuracy / float64(len(y))
	}
	if labelTask == nil || labelTask.Figures()[0].Key == accuracyMetric {
		return metrics
	}
	primary := labelTask.Figures()[0].Key
	wantsAll := !isClassifier(labelTask)
	values, _ := labelTask.Score(out, y) // outputs that are not finite have no metrics
	for _, v := range values {
		switch {
		case wantsAll && v.Key == "log_loss":
			metrics["loss"] = v.Value
		case wantsAll || v.Key == primary:
			metrics[v.Key] = v.Value
		}
	}
	return metrics
}

// withEvaluatorRows adds the results of the evaluator's last call. If choir has evaluated the same
// model on the same node, they become further metrics of that row.
func (t *trial) withEvaluatorRows(rows []NodeResult) []NodeResult {
	index := map[[2]string]int{}
	for i, row := range rows {
		index[[2]string{row.Node, row.Model}] = i
	}
	for _, reported := range t.trainers.nodeRows {
		i, found := index[[2]string{reported.Node, reported.Model}]
		switch {
		case !found:
			rows = append(rows, reported)
		case rows[i].Metrics == nil:
			rows[i].Metrics = reported.Metrics
		default:
			maps.Copy(rows[i].Metrics, reported.Metrics)
		}
	}
	return rows
}
