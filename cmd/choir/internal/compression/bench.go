package compression

import (
	"slices"
	"time"

	"choir.example/cmd/choir/internal/quality"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// bench measures models on rows that no student has learnt from. The first model is the teacher,
// with which it compares the others.
type bench struct {
	rows     []data.Row
	labelled bool       // otherwise their labels are stand-ins, and no gate applies
	further  []data.Row // labelled rows that the teacher has not answered; may be nil
	owned    [][]int32  // the items of each row's owner, if more rows tell them than these

	teacher *answers
}

// answers is what a model said to the rows.
type answers struct {
	judge task.Task
	sums  model.Evaluation
	each  []float64 // for each row the class or the number
}

// listener is a predictor that notes the answers of another.
type listener struct {
	task.Predictor
	m    *model.Model
	each []float64
}

func (l *listener) Predict(x, outputs []float32) {
	l.Predictor.Predict(x, outputs)
	for row := range slices.Chunk(outputs, l.m.Network.Outputs()) {
		answer := float64(answerOf(l.m.Schema, row))
		if numeric(l.m.Schema) {
			answer = l.m.Statistics.Value(row[0])
		}
		l.each = append(l.each, answer)
	}
}

// answerOf returns the class or the number that a row of outputs stands for.
func answerOf(s *data.Schema, outputs []float32) float32 {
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

func numeric(s *data.Schema) bool { return s.LabelColumn().Kind == data.Numeric }

// replay is a predictor that gives recorded outputs, in their order.
type replay struct{ outputs []float32 }

func (r *replay) Predict(_, outputs []float32) { r.outputs = r.outputs[copy(outputs, r.outputs):] }

// ask evaluates a predictor of a model on the rows, as coordinators do on validation rows.
func (b *bench) ask(m *model.Model, p task.Predictor) (*answers, error) {
	judge, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	l := &listener{Predictor: p, m: m}
	if b.owned == nil {
		b.owned = data.NewHoldings(m.Schema, b.rows).Before(b.rows)
	}
	sums := task.EvaluateByBatch(judge, l, m.Network.Outputs(), m.Statistics, b.rows, b.owned...)
	return &answers{judge, sums, l.each}, nil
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
func (b *bench) measure(m *model.Model, gate int64) (v variant, err error) {
	p := m.Predictor()
	a, err := b.ask(m, p)
	if err != nil {
		return v, err
	}
	if b.teacher == nil {
		b.teacher = a
	}
	v = variant{Name: m.Variant, Parameters: m.Network.Size(), Gate: float64(gate) / 1e6,
		Agreement: agreement(m.Schema, b.teacher.each, a.each), Latency: b.latency(m, p).Seconds()}
	if b.labelled {
		v.Metrics, v.Passes = qualityOf(a.judge, &a.sums),
			new(a.judge.Within(&b.teacher.sums, &a.sums, gate))
	}
	if b.further != nil {
		sums, err := task.EvaluateRows(m, b.further, data.NewHoldings(m.Schema, b.further))
		v.Metrics = qualityOf(a.judge, &sums)
		return v, err
	}
	return v, nil
}

func qualityOf(judge task.Task, sums *model.Evaluation) quality.Quality {
	q, figures := quality.Quality{Examples: float64(sums.Examples)}, judge.Figures()
	for i, value := range task.Values(judge, sums) {
		f := figures[i]
		if value != task.Unknown {
			q.Figures = append(q.Figures,
				&choirv1.Figure{Key: f.Key, Title: f.Title, Millionths: value, Lower: f.Lower})
		}
	}
	return q
}

// agreement is the share of equal classes, or for numbers the share of the teacher's variance that
// the other answers explain, at least 0.
func agreement(s *data.Schema, teacher, other []float64) float64 {
	var equal, mean, variance, errors float64
	for _, t := range teacher {
		mean += t / float64(len(teacher))
	}
	for i, t := range teacher {
		if other[i] == t {
			equal++
		}
		off := other[i] - t
		variance, errors = variance+(t-mean)*(t-mean), errors+off*off
	}
	if !numeric(s) || !(errors > 0 && variance > 0) {
		return equal / float64(len(teacher))
	}
	return max(1-errors/variance, 0)
}

// Latency is timed on up to timedRows rows, but after the fewest for no longer than timing.
const (
	timedRows, fewestTimed = 201, 5
	timing                 = time.Second
)

// latency returns the median time of a prediction for one row of features.
func (b *bench) latency(m *model.Model, p *model.Predictor) time.Duration {
	x, outputs := make([]float32, m.Schema.Features()), make([]float32, m.Network.Outputs())
	var times []time.Duration
	first := time.Now()
	for i := 0; i < fewestTimed || i < timedRows && time.Since(first) < timing; i++ {
		m.Statistics.Features(b.rows[i%len(b.rows)], x)
		begun := time.Now()
		p.Predict(x, outputs)
		times = append(times, time.Since(begun))
	}
	slices.Sort(times)
	return times[len(times)/2]
}
