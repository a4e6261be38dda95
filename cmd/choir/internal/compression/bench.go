package compression

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/gate"
	"choir.example/internal/present/metricfmt"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// bench measures models on rows that no student has learnt from. The first model is the teacher,
// with which it compares the others.
type bench struct {
	rows     []schemas.Row
	labelled bool          // otherwise their labels are stand-ins, and no gate applies
	further  []schemas.Row // labelled rows that the teacher has not answered; may be nil
	owned    [][]int32     // the items of each row's owner, if more rows tell them than these

	teacher *answers
}

// answers is what a model said to the rows.
type answers struct {
	judge task.Task
	sums  model.Evaluation
	heard *gate.Listener
	best  []int // for each row, see listener
}

// listener is a predictor that notes the place of each row's highest output.
type listener struct {
	task.Predictor
	outputs int
	best    []int
}

func (l *listener) Predict(x, outputs []float32) {
	l.Predictor.Predict(x, outputs)
	for row := range slices.Chunk(outputs, l.outputs) {
		l.best = append(l.best, slices.Index(row, slices.Max(row)))
	}
}

// answerOf returns the class or the number that a row of outputs stands for.
func answerOf(s *schemas.Schema, outputs []float32) float32 {
	switch {
	case numeric(s):
		return outputs[0]
	case len(outputs) > 1:
		return float32(max(slices.Index(outputs, slices.Max(outputs)), 0))
	case outputs[0] > 0:
		return 1
	}
	return 0
}

func numeric(s *schemas.Schema) bool { return s.LabelColumn().Kind == schemas.Numeric }

// replay is a predictor that gives recorded outputs, in their order.
type replay struct{ outputs []float32 }

func (r *replay) Predict(_, outputs []float32) { r.outputs = r.outputs[copy(outputs, r.outputs):] }

// ask evaluates a predictor of a model on the rows, as coordinators do on validation rows.
func (b *bench) ask(m *model.Model, p task.Predictor) (*answers, error) {
	judge, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	heard := gate.Listen(m, p)
	l := &listener{Predictor: heard, outputs: m.Network.Outputs()}
	if b.owned == nil {
		b.owned = schemas.NewHoldings(m.Schema, b.rows).Before(b.rows)
	}
	sums := task.EvaluateByBatch(judge, l, m.Network.Outputs(), m.Statistics, b.rows, b.owned...)
	return &answers{judge, sums, heard, l.best}, nil
}

// measureRecorded takes outputs for the rows as the teacher's. like has the shape of a teacher.
func (b *bench) measureRecorded(like *model.Model, outputs []float32) (v variant, err error) {
	v = variant{Name: "teacher", Agreement: 1}
	b.teacher, err = b.ask(like, &replay{outputs})
	if err == nil && b.labelled && b.further == nil {
		v.Metrics = qualityOf(b.teacher.judge, &b.teacher.sums)
	}
	return v, err
}

// measure measures a variant that may lose so many millionths against the teacher.
func (b *bench) measure(m *model.Model, ppm int64) (v variant, err error) {
	a, err := b.ask(m, m.Predictor())
	if err != nil {
		return v, err
	}
	if b.teacher == nil {
		b.teacher = a
	}
	v = variant{Name: m.Variant, Parameters: m.Network.Size(), Gate: float64(ppm) / 1e6,
		Agreement: a.agreement(m.Schema, b.teacher)}
	if b.labelled {
		v.Metrics, v.Reason = qualityOf(a.judge, &a.sums), a.miss(m.Variant, b.teacher, ppm)
		v.Passes = new(v.Reason == "")
	}
	if b.further != nil {
		sums, err := task.EvaluateRows(m, b.further, schemas.NewHoldings(m.Schema, b.further))
		v.Metrics = qualityOf(a.judge, &sums)
		return v, err
	}
	return v, nil
}

func qualityOf(judge task.Task, sums *model.Evaluation) metricfmt.Quality {
	q, figures := metricfmt.Quality{Examples: float64(sums.Examples)}, judge.Figures()
	for i, value := range task.Values(judge, sums) {
		f := figures[i]
		if value != task.Unknown {
			q.Figures = append(q.Figures,
				&choirv1.Figure{Key: f.Key, Title: f.Title, Millionths: value, Lower: f.Lower})
		}
	}
	return q
}

// agreement is R² of the answers, as the gates have it. For a recommender it is the share of rows
// with the same best item.
func (a *answers) agreement(s *schemas.Schema, teacher *answers) float64 {
	if gate.Compares(s) {
		return 1 - gate.Between(teacher.heard, a.heard).Share()
	}
	equal := 0.0
	for i, item := range teacher.best {
		if a.best[i] == item {
			equal++
		}
	}
	return equal / float64(len(teacher.best))
}

// miss says which figure is outside a gate of so many millionths, or returns "".
func (a *answers) miss(name string, teacher *answers, ppm int64) string {
	if a.judge.Within(&teacher.sums, &a.sums, ppm) {
		distance := gate.Between(teacher.heard, a.heard).Millionths()
		return gate.Miss(a.judge, name, &teacher.sums, &a.sums, distance, ppm)
	}
	own, before := qualityOf(a.judge, &a.sums).First(), qualityOf(a.judge, &teacher.sums).First()
	if first := a.judge.Figures()[0]; own.GetKey() != first.Key {
		return fmt.Sprintf("the rows give no %s", first.Title)
	}
	return fmt.Sprintf("%s %s against %s; the gate is %v", own.Title, metricfmt.Text(own),
		metricfmt.Text(before), float64(ppm)/1e6)
}
