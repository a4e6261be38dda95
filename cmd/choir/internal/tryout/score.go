package tryout

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// An answerer writes the outputs for a batch of rows with the features x. The batch begins at a
// place among all rows that are asked.
type answerer func(at int, rows []schemas.Row, x, outputs []float32)

// by returns the answers of a model. adjust makes them personal, and may be nil.
func by(p task.Predictor, adjust func([]schemas.Row, []float32)) answerer {
	return func(_ int, rows []schemas.Row, x, outputs []float32) {
		p.Predict(x, outputs)
		if adjust != nil {
			adjust(rows, outputs)
		}
	}
}

// sheet says how good the answers for the rows of one node are.
type sheet struct {
	sums  model.Evaluation
	marks []mark // by row
}

// mark is a row's part in the metric, which follows from the weighted mean of the values.
type mark struct {
	// whether the class is right, the squared error, or the gain of the item's rank; for the AUC, the
	// share of the other label's rows against which the row is ranked rightly
	value  float64
	weight float64 // 0 if the row does not count
	yes    bool    // the label, if it is a boolean
}

// scorer measures answers for the rows of a data set that has statistics.
type scorer struct {
	task    task.Task
	data    *dataset.Dataset
	outputs int // for each row
}

func (s scorer) test(n *node, answer answerer) sheet {
	return s.score(pick(s.data.TestRows, n.test), pick(s.data.TestHas, n.test), answer)
}

func (s scorer) validation(n *node, answer answerer) sheet {
	return s.score(pick(s.data.ValidationRows, n.validation),
		pick(s.data.ValidationHas, n.validation), answer)
}

// score measures the answers for some rows. For has see task.LeaveOut.
func (s scorer) score(rows []schemas.Row, has [][]int32, answer answerer) (sh sheet) {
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
		asked := predictFunc(func(x, out []float32) { answer(at, some, x, out) })
		task.Outputs(s.task, asked).Predict(x[:n*width], out)
		if has != nil {
			task.LeaveOut(out, has[at:at+n])
		}
		s.add(&sh, out, y[:n])
	}
	if s.data.LabelKind() == schemas.Boolean {
		rank(sh.marks)
	}
	return sh
}

type predictFunc func(x, outputs []float32)

func (p predictFunc) Predict(x, outputs []float32) { p(x, outputs) }

// add adds a batch to a sheet. The marks of a boolean label get the bins of their scores.
func (s scorer) add(sh *sheet, outputs, y []float32) {
	kind := s.data.LabelKind()
	if kind == schemas.Boolean {
		sh.sums.Add(s.task.Measure(outputs, y))
		for i, z := range outputs {
			sh.marks = append(sh.marks, mark{value: float64(model.Bin(float64(z))), yes: y[i] == 1})
		}
		return
	}
	for i := range y {
		one := s.task.Measure(outputs[i*s.outputs:][:s.outputs], y[i:i+1])
		sh.sums.Add(one)
		m := mark{weight: float64(one.Examples)}
		if one.Examples > 0 {
			m.value = float64(task.Values(s.task, &one)[0]) / 1e6
		}
		if kind == schemas.Numeric {
			m.value *= m.value
		}
		sh.marks = append(sh.marks, m)
	}
}

// rank turns the bins in marks into their placements (DeLong et al. 1988). The rows of each label
// together weigh half of all rows, so the weighted mean is the AUC.
func rank(marks []mark) {
	side := func(yes bool) int {
		if yes {
			return 1
		}
		return 0
	}
	var below [2][model.Bins + 1]float64 // rows of each label in lower bins
	for _, m := range marks {
		below[side(m.yes)][int(m.value)+1]++
	}
	for bin := range model.Bins {
		below[0][bin+1] += below[0][bin]
		below[1][bin+1] += below[1][bin]
	}
	for i := range marks {
		m := &marks[i]
		bin, own, others := int(m.value), &below[side(m.yes)], &below[side(!m.yes)]
		if others[model.Bins] == 0 {
			continue
		}
		m.value = (others[bin] + others[bin+1]) / 2 / others[model.Bins]
		if !m.yes {
			m.value = 1 - m.value
		}
		m.weight = float64(len(marks)) / 2 / own[model.Bins]
	}
}
