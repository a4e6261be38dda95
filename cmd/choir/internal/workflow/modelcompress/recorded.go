package modelcompress

import (
	"cmp"
	"context"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
)

// A student trains for defaultEpochs epochs by default. If there are few rows, it trains for more
// epochs, up to maxDefaultEpochs, so that it sees about minExamplesSeen examples in total.
const minExamplesSeen, defaultEpochs, maxDefaultEpochs = 64_000, 15, 200

func epochsFor(rows int) int {
	return min(max(minExamplesSeen/rows, defaultEpochs), maxDefaultEpochs)
}

// fromRecorded plans the student variants when the teacher model cannot be run, and only its
// recorded predictions are available.
func (b planner) fromRecorded(ctx context.Context) (*Plan, error) {
	s := b.Recorded.Schema
	rows, err := b.encode(ctx, s, b.Public)
	if err != nil {
		return nil, err
	}
	plan := b.fromOutputs
	if s.LabelColumn().Kind == schemas.ID {
		plan = b.fromRankings
	}
	p, err := plan(s, rows)
	if err != nil {
		return nil, err
	}
	if vectors.NeedsEncoder(s) {
		p.encoders, p.texts = b.encoders, b.Public
	}
	// The recorded predictions belong to the public rows, so shared rows leave the validation rows.
	_, own := Unshared(s, b.Public, b.Validation)
	if len(own) == 0 {
		return p, nil
	}
	p.eval.metricRows, err = b.encode(ctx, s, pick(b.Validation, own))
	return p, err
}

// fromOutputs plans the student variants from the recorded predictions of a classifier or
// regressor.
func (b planner) fromOutputs(s *schemas.Schema, rows []schemas.Row) (*Plan, error) {
	outputs, err := b.Recorded.targets(b.Name, rows)
	if err != nil {
		return nil, err
	}
	split, labelled, err := holdOut(s, rows)
	if err != nil {
		return nil, err
	}
	fillLabels(s, rows, outputs)
	epochs := 0
	if s.Image == nil {
		epochs = epochsFor(len(split.Train))
	}
	p, err := b.studentPlan(s, pick(rows, split.Train), epochs, false)
	if err != nil {
		return nil, err
	}
	if isRegression(s) {
		standardise(p.maker.Float.Statistics, rows, outputs)
	}
	p.eval = evaluator{rows: pick(rows, split.Gate), labelled: labelled}
	p.maker.TeacherOutputs = slices.Concat(pick(outputs, split.Train)...)
	p.recorded = slices.Concat(pick(outputs, split.Gate)...)
	return p, nil
}

// studentPlan plans a student that trains on the rows without running a teacher model. The `epochs`
// argument applies unless the user has set Student.Epochs. If both are 0, the student trains for
// the same default number of epochs as in a job.
func (b planner) studentPlan(
	s *schemas.Schema, rows []schemas.Row, epochs int, repeats bool,
) (*Plan, error) {
	m, err := initialStudent(s, rows, repeats)
	if err != nil {
		return nil, err
	}
	b.Student.Epochs = cmp.Or(b.Student.Epochs, uint32(epochs))
	p, err := releasePlan(m, 0, b.Student, rows)
	if err != nil {
		return nil, err
	}
	p.names = []string{model.VariantStudent, model.VariantStudentInt8}
	return p, nil
}

// initialStudent returns the default student for a schema, with its initial weights.
func initialStudent(
	s *schemas.Schema, rows []schemas.Row, repeats bool,
) (m *model.Model, err error) {
	m = &model.Model{Name: s.Name, Variant: model.VariantFloat32, Schema: s}
	if m.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, rows)); err != nil {
		return nil, err
	}
	spec, err := jobspec.SmallStudent(s).For(s).Spec(s.Input(), s.Classes(), s.Tables()...)
	if err != nil {
		return nil, err
	}
	spec.Layers[len(spec.Layers)-1].Repeats = repeats
	if m.Network, err = spec.Compile(); err != nil {
		return nil, err
	}
	m.Params = m.Network.Initial(0)
	return m, nil
}

// fillLabels replaces missing labels by the teacher's predictions.
func fillLabels(s *schemas.Schema, rows []schemas.Row, outputs [][]float32) {
	for i, row := range rows {
		if label := &row[s.LabelPlace()]; math.IsNaN(*label) {
			*label = clampLabel(s, predictedLabel(s, outputs[i]))
		}
	}
}

// clampLabel limits a prediction to the label range that the schema allows.
func clampLabel(s *schemas.Schema, predicted float32) float64 {
	label := s.LabelColumn()
	if isRegression(s) {
		return min(max(float64(predicted), label.Min), label.Max)
	}
	return float64(predicted)
}

// standardise rescales a regression teacher's predictions in place, from the label's unit to the
// standardised scale that the given statistics define.
func standardise(stats *schemas.Statistics, rows []schemas.Row, outputs [][]float32) {
	s, row := stats.Schema(), slices.Clone(rows[0])
	for _, out := range outputs {
		row[s.LabelPlace()] = clampLabel(s, out[0])
		stats.RowLabels([]schemas.Row{row}, out)
	}
}
