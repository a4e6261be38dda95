package modelcompress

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

// evaluator evaluates models on held-out rows, which no student was trained on. The first model to
// be evaluated must be the teacher; all later models are compared with it.
type evaluator struct {
	rows []schemas.Row
	// labelled is true if the rows have real labels. Otherwise missing labels have been filled in
	// with the teacher's predictions, and quality gates are not checked.
	labelled   bool
	metricRows []schemas.Row // extra labelled rows, used only for the metrics; may be nil
	// `owned` lists, for each row, the items that the customer already had. It is used only for
	// recommenders. If it is nil, the `evaluate` method computes it from the rows.
	owned [][]int32

	teacher *evaluation
}

// evaluation holds a model's predictions and metric sums on the evaluator's rows.
type evaluation struct {
	task     task.Task
	sums     model.Evaluation
	recorder *gate.Recorder
	argmax   []int // index of each row's highest output
}

// argmaxRecorder is a predictor that records the index of each row's highest output.
type argmaxRecorder struct {
	task.Predictor
	outputs int
	argmax  []int
}

func (l *argmaxRecorder) Predict(x, outputs []float32) {
	l.Predictor.Predict(x, outputs)
	for row := range slices.Chunk(outputs, l.outputs) {
		l.argmax = append(l.argmax, slices.Index(row, slices.Max(row)))
	}
}

// predictedLabel returns the class index or the number that one row of outputs predicts.
func predictedLabel(s *schemas.Schema, outputs []float32) float32 {
	switch {
	case isRegression(s):
		return outputs[0]
	case len(outputs) > 1:
		return float32(max(slices.Index(outputs, slices.Max(outputs)), 0))
	case outputs[0] > 0:
		return 1
	}
	return 0
}

func isRegression(s *schemas.Schema) bool { return s.LabelColumn().Kind == schemas.Numeric }

// recordedPredictor is a predictor that replays recorded outputs in order.
type recordedPredictor struct{ outputs []float32 }

func (r *recordedPredictor) Predict(_, outputs []float32) {
	r.outputs = r.outputs[copy(outputs, r.outputs):]
}

// evaluate runs the predictor p on the evaluator's rows, and collects its predictions and metrics.
// The model m supplies the schema and the output shape. The metrics are computed in the same way as
// on the coordinators.
func (b *evaluator) evaluate(m *model.Model, p task.Predictor) (*evaluation, error) {
	objective, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	recorder := gate.NewRecorder(m, p)
	l := &argmaxRecorder{Predictor: recorder, outputs: m.Network.Outputs()}
	if b.owned == nil {
		b.owned = schemas.NewHoldings(m.Schema, b.rows).Before(b.rows)
	}
	sums := task.EvaluateByBatch(objective, l, m.Network.Outputs(), m.Statistics, b.rows,
		b.owned...)
	return &evaluation{objective, sums, recorder, l.argmax}, nil
}

// measureRecorded evaluates a teacher from its recorded outputs. It keeps the result so that later
// variants can be compared with it. `like` can be any model with the teacher's schema and output
// shape.
func (b *evaluator) measureRecorded(like *model.Model, outputs []float32) (v Variant, err error) {
	v = Variant{Name: "teacher", Agreement: 1}
	b.teacher, err = b.evaluate(like, &recordedPredictor{outputs})
	if err == nil && b.labelled && b.metricRows == nil {
		v.Metrics = qualityOf(b.teacher.task, &b.teacher.sums)
	}
	return v, err
}

// measure evaluates a variant and checks its quality gate. The variant's primary metric may be
// worse than the teacher's by at most ppm parts per million.
func (b *evaluator) measure(m *model.Model, ppm int64) (v Variant, err error) {
	a, err := b.evaluate(m, m.Predictor())
	if err != nil {
		return v, err
	}
	if b.teacher == nil {
		b.teacher = a
	}
	v = Variant{Name: m.Variant, Parameters: m.Network.Size(), Gate: float64(ppm) / 1e6,
		Agreement: a.agreement(m.Schema, b.teacher)}
	if b.labelled {
		v.Metrics, v.Reason = qualityOf(a.task, &a.sums), a.gateFailure(m.Variant, b.teacher, ppm)
		v.Passes = new(v.Reason == "")
	}
	if b.metricRows != nil {
		sums, err := task.EvaluateRows(m, b.metricRows, schemas.NewHoldings(m.Schema, b.metricRows))
		v.Metrics = qualityOf(a.task, &sums)
		return v, err
	}
	return v, nil
}

func qualityOf(objective task.Task, sums *model.Evaluation) metricfmt.Quality {
	q, figures := metricfmt.Quality{Examples: float64(sums.Examples)}, objective.Figures()
	for i, value := range task.Values(objective, sums) {
		f := figures[i]
		if value != task.Unknown {
			q.Figures = append(q.Figures,
				&choirv1.Figure{Key: f.Key, Title: f.Title, Millionths: value, Lower: f.Lower})
		}
	}
	return q
}

// agreement returns the R² of the predictions against the teacher's, as the quality gates compute
// it. For a recommender it returns the fraction of rows with the same top item.
func (a *evaluation) agreement(s *schemas.Schema, teacher *evaluation) float64 {
	if gate.HasDistance(s) {
		return 1 - gate.DistanceBetween(teacher.recorder, a.recorder).Unexplained()
	}
	equal := 0.0
	for i, item := range teacher.argmax {
		if a.argmax[i] == item {
			equal++
		}
	}
	return equal / float64(len(teacher.argmax))
}

// gateFailure describes why a variant fails its quality gate, or returns "" if it passes. ppm is
// the gate's limit in parts per million.
func (a *evaluation) gateFailure(name string, teacher *evaluation, ppm int64) string {
	if a.task.Within(&teacher.sums, &a.sums, ppm) {
		distance := gate.DistanceBetween(teacher.recorder, a.recorder).Millionths()
		return gate.Violation(a.task, name, &teacher.sums, &a.sums, distance, ppm)
	}
	own, before := qualityOf(a.task, &a.sums).First(), qualityOf(a.task, &teacher.sums).First()
	if first := a.task.Figures()[0]; own.GetKey() != first.Key {
		return fmt.Sprintf("%s cannot be computed on these rows", first.Title)
	}
	ownText, beforeText := metricfmt.Pair(own, before)
	return fmt.Sprintf("%s %s against %s for the full model; the gate is %v", own.Title, ownText,
		beforeText, float64(ppm)/1e6)
}
