package tryout

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// A rowPredictor writes a model's outputs for a batch of rows with features x. Its first parameter
// is the index of the batch's first row among all rows being predicted.
type rowPredictor func(at int, rows []schemas.Row, x, outputs []float32)

// modelPredictor returns a rowPredictor for p. If `adjust` is not nil, it is called to apply a
// personal model to the outputs.
func modelPredictor(p task.Predictor, adjust func([]schemas.Row, []float32)) rowPredictor {
	return func(_ int, rows []schemas.Row, x, outputs []float32) {
		p.Predict(x, outputs)
		if adjust != nil {
			adjust(rows, outputs)
		}
	}
}

// scores holds the metric sums and per-row scores of the predictions for one node's rows.
type scores struct {
	sums model.Evaluation
	rows []eval.RowScore
}

// scorer scores predictions for the rows of a data set. The data set's column statistics must
// already have been computed.
type scorer struct {
	task    task.Task
	data    *dataset.Dataset
	outputs int // number of model outputs per row
}

func (s scorer) test(n *node, predict rowPredictor) scores {
	return s.score(pick(s.data.TestRows, n.test), pick(s.data.TestHas, n.test), predict)
}

func (s scorer) validation(n *node, predict rowPredictor) scores {
	return s.score(pick(s.data.ValidationRows, n.validation),
		pick(s.data.ValidationHas, n.validation), predict)
}

// score evaluates the predictions for the given rows. For a recommender, `has[i]` lists the items
// that the customer of row i already owns; see task.LeaveOut.
func (s scorer) score(rows []schemas.Row, has [][]int32, predict rowPredictor) (sh scores) {
	stats, width := s.data.Statistics, s.data.Schema.Features()
	batch := min(len(rows), family.ChunkRows(max(width, s.outputs)))
	x, y := make([]float32, batch*width), make([]float32, batch)
	outputs := make([]float32, batch*s.outputs)
	has = task.RuledOut(s.task, has)
	isBoolean := s.data.LabelKind() == schemas.Boolean
	var logits, targets []float32 // collected across batches, because AUC ranks all rows together
	for at := 0; at < len(rows); at += batch {
		n := min(batch, len(rows)-at)
		some, out := rows[at:at+n], outputs[:n*s.outputs]
		stats.RowFeatures(some, x[:n*width])
		stats.RowLabels(some, y[:n])
		labelTask := predictFunc(func(x, out []float32) { predict(at, some, x, out) })
		task.Outputs(s.task, labelTask).Predict(x[:n*width], out)
		if has != nil {
			task.LeaveOut(out, has[at:at+n])
		}
		if isBoolean {
			logits, targets = append(logits, out...), append(targets, y[:n]...)
		} else {
			s.addRows(&sh, out, y[:n])
		}
	}
	if isBoolean {
		sh.sums, sh.rows = s.task.Measure(logits, targets), eval.Placements(logits, targets)
	}
	return sh
}

type predictFunc func(x, outputs []float32)

func (p predictFunc) Predict(x, outputs []float32) { p(x, outputs) }

// addRows adds the scores of a batch to sh. The label must not be boolean. A row's score is its
// contribution to the primary metric: whether the class is correct, its cross entropy, the squared
// error, or the NDCG of the true item.
func (s scorer) addRows(sh *scores, outputs, y []float32) {
	for i := range y {
		one := s.task.Measure(outputs[i*s.outputs:][:s.outputs], y[i:i+1])
		sh.sums.Add(one)
		row := eval.RowScore{Weight: float64(one.Examples)}
		if one.Examples > 0 {
			row.Value = float64(task.Values(s.task, &one)[0]) / 1e6
		}
		if s.data.LabelKind() == schemas.Numeric {
			row.Value *= row.Value
		}
		sh.rows = append(sh.rows, row)
	}
}
