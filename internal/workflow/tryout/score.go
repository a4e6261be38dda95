package tryout

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// An rowPredictor writes the outputs for a batch of rows with the features x. The batch begins at a
// place among all rows that are asked.
type rowPredictor func(at int, rows []schemas.Row, x, outputs []float32)

// modelPredictor returns the answers of a model. adjust makes them personal, and may be nil.
func modelPredictor(p task.Predictor, adjust func([]schemas.Row, []float32)) rowPredictor {
	return func(_ int, rows []schemas.Row, x, outputs []float32) {
		p.Predict(x, outputs)
		if adjust != nil {
			adjust(rows, outputs)
		}
	}
}

// scores says how good the answers for the rows of one node are.
type scores struct {
	sums model.Evaluation
	rows []rowScore // by row
}

// rowScore is a row's part in the metric, which follows from the weighted mean of the values.
type rowScore struct {
	// whether the class is right, the squared error, or the gain of the item's rank; for the AUC, the
	// share of the other label's rows against which the row is ranked rightly
	value    float64
	weight   float64 // 0 if the row does not count
	positive bool    // the label, if it is a boolean
}

// scorer measures answers for the rows of a data set that has statistics.
type scorer struct {
	task    task.Task
	data    *dataset.Dataset
	outputs int // for each row
}

func (s scorer) test(n *node, predict rowPredictor) scores {
	return s.score(pick(s.data.TestRows, n.test), pick(s.data.TestHas, n.test), predict)
}

func (s scorer) validation(n *node, predict rowPredictor) scores {
	return s.score(pick(s.data.ValidationRows, n.validation),
		pick(s.data.ValidationHas, n.validation), predict)
}

// score measures the answers for some rows. For has see task.LeaveOut.
func (s scorer) score(rows []schemas.Row, has [][]int32, predict rowPredictor) (sh scores) {
	stats, width := s.data.Statistics, s.data.Schema.Features()
	batch := min(len(rows), family.ChunkRows(max(width, s.outputs)))
	x, y := make([]float32, batch*width), make([]float32, batch)
	outputs := make([]float32, batch*s.outputs)
	has = task.RuledOut(s.task, has)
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
		s.add(&sh, out, y[:n])
	}
	if s.data.LabelKind() == schemas.Boolean {
		toPlacements(sh.rows)
	}
	return sh
}

type predictFunc func(x, outputs []float32)

func (p predictFunc) Predict(x, outputs []float32) { p(x, outputs) }

// add adds a batch to a sheet. The marks of a boolean label get the bins of their scores.
func (s scorer) add(sh *scores, outputs, y []float32) {
	kind := s.data.LabelKind()
	if kind == schemas.Boolean {
		sh.sums.Add(s.task.Measure(outputs, y))
		for i, z := range outputs {
			sh.rows = append(sh.rows, rowScore{value: float64(model.Bin(float64(z))), positive: y[i] == 1})
		}
		return
	}
	for i := range y {
		one := s.task.Measure(outputs[i*s.outputs:][:s.outputs], y[i:i+1])
		sh.sums.Add(one)
		m := rowScore{weight: float64(one.Examples)}
		if one.Examples > 0 {
			m.value = float64(task.Values(s.task, &one)[0]) / 1e6
		}
		if kind == schemas.Numeric {
			m.value *= m.value
		}
		sh.rows = append(sh.rows, m)
	}
}

// toPlacements turns the bins in marks into their placements (DeLong et al. 1988). The rows of each label
// together weigh half of all rows, so the weighted mean is the AUC.
func toPlacements(rows []rowScore) {
	side := func(yes bool) int {
		if yes {
			return 1
		}
		return 0
	}
	var below [2][model.Bins + 1]float64 // rows of each label in lower bins
	for _, m := range rows {
		below[side(m.positive)][int(m.value)+1]++
	}
	for bin := range model.Bins {
		below[0][bin+1] += below[0][bin]
		below[1][bin+1] += below[1][bin]
	}
	for i := range rows {
		m := &rows[i]
		bin, own, others := int(m.value), &below[side(m.positive)], &below[side(!m.positive)]
		if others[model.Bins] == 0 {
			continue
		}
		m.value = (others[bin] + others[bin+1]) / 2 / others[model.Bins]
		if !m.positive {
			m.value = 1 - m.value
		}
		m.weight = float64(len(rows)) / 2 / own[model.Bins]
	}
}
