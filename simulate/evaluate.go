package simulate

import (
	"context"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate/attack"

	"golang.org/x/sync/errgroup"
)

// evalChunkSize is the number of test examples that are evaluated at a time. Chunk results are
// summed in order, so the total does not depend on the number of cores.
const evalChunkSize = 500

// forEachChunk divides n examples into chunks and calls do for each chunk, in parallel.
func (t *trial) forEachChunk(n int, do func(chunk, from, to int)) {
	var g errgroup.Group
	g.SetLimit(t.cfg.Workers)
	for i := range numChunks(n) {
		g.Go(func() error {
			do(i, i*evalChunkSize, min(n, (i+1)*evalChunkSize))
			return nil
		})
	}
	_ = g.Wait() // the goroutines always return nil
}

// numChunks returns the number of chunks needed for n examples.
func numChunks(n int) int { return (n + evalChunkSize - 1) / evalChunkSize }

// defersMetrics reports whether costly metrics are needed only for the final model.
func (t *trial) defersMetrics() bool {
	return t.exp.Evaluation.Every == 0 && t.exp.Evaluation.Average <= 1
}

// evaluate evaluates a round's model on the test set, in parallel.
func (t *trial) evaluate(ctx context.Context, round int, params []float32) (Measured, error) {
	t.evaluated = round
	if t.exp.usesTrainerData() {
		return t.evaluateTrainerData(ctx, round, params)
	}
	if t.hasTextLabel() {
		return t.evaluateTexts(ctx, params)
	}
	set, network, evalTask := &t.data.Test, t.algorithm.Network, t.task()
	if t.defersMetrics() && t.data.LabelKind() != schemas.Numeric && t.trainers == nil {
		evalTask = nil // its metrics can take longer than a built-in model's round
	}
	p := t.predictor(ctx, params, serverIndex)
	n, classes := set.Len(), network.Outputs()/max(set.Targets, 1)
	parts, out := make([]Measured, numChunks(n)), make([]float32, len(set.Y)*classes)
	t.forEachChunk(n, func(i, from, to int) {
		mine := out[from*network.Outputs() : to*network.Outputs()]
		x := t.data.TestFeatures(from, to)
		p.Predict(x, mine)
		parts[i] = t.score(mine, classes, set.Y[from*set.Targets:to*set.Targets])
		task.Outputs(evalTask, predicted{}).Predict(x, mine)
	})
	var sum Measured
	for _, m := range parts {
		sum.Accuracy += m.Accuracy
		sum.Loss += m.Loss
	}
	targets := float64(len(set.Y))
	m := Measured{Accuracy: sum.Accuracy / targets, Loss: sum.Loss / targets}
	var metrics map[string]float64
	if evalTask != nil && t.checkLoss(m) == nil {
		metrics = t.taskMetrics(evalTask, out)
	}
	if auc, ok := metrics["auc"]; ok {
		m.AUC = &auc
	} else if scores := eval.Scores(out, classes); scores != nil && set.Targets == 1 &&
		t.data.LabelKind() != schemas.Numeric {
		if auc, err := model.AUC(scores, set.Y); err == nil {
			// If the test set lacks one of the classes, the AUC is undefined and stays nil.
			m.AUC = &auc
		}
	}
	if a, ok := t.attack.(attack.Triggered); ok {
		success := t.backdoorSuccess(p, a, classes)
		m.Backdoor = &success
		t.recordMetric("backdoor", success)
	}
	if err := p.Err(); err != nil {
		return m, err
	}
	for _, inMeasured := range []string{"accuracy", "auc", "log_loss"} {
		delete(metrics, inMeasured)
	}
	t.recordRoundMetrics(metrics)
	return m, t.runEvaluator(ctx, round, params)
}

// predicted is a predictor for outputs that have already been computed.
type predicted struct{}

func (predicted) Predict(_, _ []float32) {}

// task returns the model's prediction task. It returns nil for sequence models, and for models
// without a schema that are not classifiers.
func (t *trial) task() task.Task {
	network := t.algorithm.Network
	if t.data.Schema != nil {
		m := &model.Model{Network: network, Schema: t.data.Schema, Statistics: t.data.Statistics}
		if own, err := task.OfModel(m); err == nil {
			return own
		}
	} else if loss := network.Spec().Loss; loss != "logistic" && loss != "softmax" ||
		t.data.Test.Targets != 1 {
		return nil
	}
	return task.ForClasses(network.Outputs())
}

// finalMetrics returns the task's metrics for the final model on the test set, by name. It also
// returns the outputs from which it computed them.
func (t *trial) finalMetrics(ctx context.Context) (map[string]float64, []float32, error) {
	if t.lastModel == nil {
		return nil, nil, nil
	}
	evalTask := t.task()
	width := t.algorithm.Network.Outputs()
	out := make([]float32, t.data.Test.Len()*width)
	p := t.predictor(ctx, t.lastModel, serverIndex)
	t.forEachChunk(t.data.Test.Len(), func(_, from, to int) {
		task.Outputs(evalTask, p).Predict(t.data.TestFeatures(from, to), out[from*width:to*width])
	})
	if err := p.Err(); err != nil {
		return nil, nil, err
	}
	if evalTask == nil {
		return nil, out, nil
	}
	return t.taskMetrics(evalTask, out), out, nil
}

// taskMetrics returns the task's metrics for the outputs on the test set. It modifies out.
func (t *trial) taskMetrics(evalTask task.Task, out []float32) map[string]float64 {
	set := &t.data.Test
	task.LeaveOut(out, task.RuledOut(evalTask, t.data.TestHas))
	values, err := evalTask.Score(out, set.Y)
	if err != nil {
		// Scoring fails if the model's outputs are not finite. That problem was already reported
		// during training, so omit the metrics.
		return nil
	}
	all := map[string]float64{}
	for _, v := range values {
		all[v.Key] = v.Value
	}
	if ratio, ok := eval.MeanRatio(t.data.Statistics, out, set.Y); ok && t.exp.Privacy.Protects() {
		all[eval.MeanRatioKey] = ratio
	}
	if mean, ok := meanOverOwners(evalTask, out, set.Y, t.data.TestOwners); ok {
		all[evalTask.Figures()[0].Key+"_mean_over_owners"] = mean
	}
	return all
}

// meanOverOwners computes the task's primary metric separately for each row owner, and returns the
// unweighted mean. An owner with few examples therefore has as much influence as an owner with
// many. Owners for whom the metric is undefined are skipped.
func meanOverOwners(evalTask task.Task, out, y []float32, owners []int32) (mean float64, ok bool) {
	width := len(out) / len(y)
	outs, ys := map[int32][]float32{}, map[int32][]float32{}
	for i, o := range owners {
		outs[o], ys[o] = append(outs[o], out[i*width:][:width]...), append(ys[o], y[i])
	}
	var sum, n int64
	for o := range ys {
		e := evalTask.Measure(outs[o], ys[o])
		if values := task.Values(evalTask, &e); values != nil && values[0] != task.Unknown {
			sum, n = sum+values[0], n+1
		}
	}
	return float64(sum) / float64(n) / 1e6, n > 0
}

// atChanceLevel reports whether the last evaluated model is no better than a baseline. A
// classifier's baseline predicts the class frequencies. A recommender's baseline recommends the
// most popular items; if that baseline is already perfect, atChanceLevel returns false.
func (t *trial) atChanceLevel(metrics map[string]float64) bool {
	if hits, recommends := metrics["hr@10"]; recommends {
		const rounding = 1e-6 // precision of the metrics
		popular := popularHitRate(t.data.Train.Y, t.data.Test.Y,
			task.RuledOut(t.task(), t.data.TestHas))
		return popular < 1 && hits <= popular+rounding
	}
	set, network, m := &t.data.Test, t.algorithm.Network, t.result.Final
	if loss := network.Spec().Loss; len(t.result.Series) == 0 || loss != "logistic" &&
		loss != "softmax" {
		return false
	}
	return !eval.ChanceOf(set.Y, network.Outputs()/max(set.Targets, 1)).Beaten(m.Accuracy, m.Loss,
		m.AUC)
}

// backdoorSuccess returns the attack success rate: the fraction of test examples outside the target
// class that the model assigns to that class once the trigger is added.
func (t *trial) backdoorSuccess(p task.Predictor, a attack.Triggered, classes int) float64 {
	set, target := &t.data.Test, a.Target()
	n := set.Len()
	// Each chunk of examples gets two counters: the number of successful attacks, and the number of
	// examples outside the target class.
	parts := make([][2]int, numChunks(n))
	t.forEachChunk(n, func(i, from, to int) {
		x := slices.Clone(t.data.TestFeatures(from, to))
		for e := range to - from {
			a.Mark(x[e*set.Values() : (e+1)*set.Values()])
		}
		out := make([]float32, (to-from)*classes)
		p.Predict(x, out)
		for e, label := range set.Y[from:to] {
			if int(label) == target {
				continue
			}
			parts[i][1]++
			if eval.Correct(out[e*classes:(e+1)*classes], float32(target)) {
				parts[i][0]++
			}
		}
	})
	hit, all := 0, 0
	for _, part := range parts {
		hit, all = hit+part[0], all+part[1]
	}
	return float64(hit) / float64(max(all, 1))
}

// score returns the number of correct predictions among the given examples, and the sum of the
// examples' losses. It supports both class labels and numeric labels. For numeric labels, the
// model's task defines which predictions are correct.
func (t *trial) score(out []float32, width int, y []float32) Measured {
	if t.data.LabelKind() != schemas.Numeric {
		return scoreAll(out, width, y)
	}
	e := t.task().Measure(out, y)
	return Measured{Accuracy: float64(e.Correct), Loss: e.MeanLoss() * float64(e.Examples)}
}

// scoreAll returns the number of correct predictions among the given examples, and the sum of the
// examples' cross entropies in nats.
func scoreAll(out []float32, classes int, y []float32) (m Measured) {
	for i, target := range y {
		row := out[i*classes : (i+1)*classes]
		if eval.Correct(row, target) {
			m.Accuracy++
		}
		m.Loss += model.CrossEntropy(row, target)
	}
	return m
}
