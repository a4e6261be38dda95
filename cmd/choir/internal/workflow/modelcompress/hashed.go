package modelcompress

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/model/task"
)

// A text encoder accounts for nearly all of a model's size and latency, and no export format can
// include it. The student of such a model therefore reads hashed n-grams instead.

// withEncoders plans the variants of a model that uses text encoders. The rows contain raw text.
func (b planner) withEncoders(
	ctx context.Context, m *model.Model, public, validation []schemas.Row,
) (*Plan, error) {
	all, err := b.encode(ctx, m.Schema, slices.Concat(public, validation))
	if err != nil {
		return nil, err
	}
	encoded := all[:len(public)]
	// Plan only the int8 and pruned variants here. The students are planned separately below,
	// because they read hashed n-grams instead of embeddings.
	p, err := releasePlan(m, b.Prune, Student{}, encoded)
	if err != nil {
		return nil, err
	}
	p.names = slices.DeleteFunc(p.names, isStudent)
	p.encoders, p.texts = b.encoders, validation
	p.eval = evaluator{rows: all[len(public):], labelled: true}
	if len(public) == 0 {
		return p, nil
	}
	if p.hashed, err = b.hashedStudent(m, public, encoded, validation); err != nil {
		return nil, err
	}
	p.names = append(p.names, p.hashed.names...)
	return p, nil
}

func isStudent(variant string) bool { return strings.HasPrefix(variant, model.VariantStudent) }

// predictOutputs returns a model's outputs for each row: logits for a classifier, or the predicted
// value in the label's unit for a regressor.
func predictOutputs(m *model.Model, rows []schemas.Row) ([][]float32, error) {
	width := m.Network.Outputs()
	outputs := make([]float32, len(rows)*width)
	m.Predictor().Predict(features(m, rows), outputs)
	if !isRegression(m.Schema) {
		return slices.Collect(slices.Chunk(outputs, width)), nil
	}
	objective, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	var all [][]float32
	for _, value := range objective.Answer(m.Thresholds, outputs)[0].Numbers {
		all = append(all, []float32{float32(value)})
	}
	return all, nil
}

// hashedStudent plans a student that reads hashed n-grams instead of text embeddings. The student
// is trained on the teacher's outputs for the public rows, and evaluated on the validation rows.
//
// The rows in `public` and `validation` contain raw text. `encoded` holds the public rows with
// embeddings in place of the text, for the teacher to read.
func (b planner) hashedStudent(
	teacher *model.Model, public, encoded, validation []schemas.Row,
) (*Plan, error) {
	outputs, err := predictOutputs(teacher, encoded)
	if err != nil {
		return nil, err
	}
	s, err := vectors.HashedSchema(teacher.Schema, public, false).WithInputs(schemas.InputsStandard)
	if err != nil {
		return nil, err
	}
	rows := hashedRows(teacher.Schema, s, public)
	fillLabels(s, rows, outputs)
	p, err := b.studentPlan(s, rows, epochsFor(len(rows)), false)
	if err != nil {
		return nil, err
	}
	student := p.maker.Float
	if isRegression(s) {
		standardise(student.Statistics, rows, outputs)
	}
	student.Name = cmp.Or(teacher.Name, student.Name)
	student.Unseen, student.Thresholds = teacher.Unseen, teacher.Thresholds
	p.maker.TeacherOutputs = slices.Concat(outputs...)
	p.eval = evaluator{rows: hashedRows(teacher.Schema, s, validation), labelled: true}
	return p, nil
}

// hashedRows converts rows with raw text from one schema to another. The two schemas differ only in
// that the second one hashes the text.
func hashedRows(from, to *schemas.Schema, rows []schemas.Row) []schemas.Row {
	terms, all := schemas.NewTerms(from, to), make([]schemas.Row, len(rows))
	for i, row := range rows {
		all[i] = terms.Convert(row)
	}
	return all
}
