package compression

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
)

// The encoder is nearly all of a model's size and time, and no export can carry it. So the student
// of such a model reads hashed n-grams in its place.

// withEncoders prepares the variants of a model with encoders. The rows hold texts.
func (f *StudentFlags) withEncoders(
	ctx context.Context, t *cli.Terminal, p *jobfile.Pushed, files encoderloader.Files,
	public, validation []schemas.Row,
) (*Plan, error) {
	p.Student, p.StudentEpochs = model.Architecture{}, 0 // they are for the n-grams
	s := p.Model.Schema
	all, err := encoded(ctx, t, files, s, slices.Concat(public, validation))
	if err != nil {
		return nil, err
	}
	w, err := newPlan(p, all[:len(public)])
	if err != nil {
		return nil, err
	}
	w.names = slices.DeleteFunc(w.names, isStudent)
	w.encoders, w.texts = files, validation
	w.eval = evaluator{rows: all[len(public):], labelled: true}
	if len(public) == 0 {
		return w, nil
	}
	if w.hashed, err = f.hashedStudent(p.Model, public, all[:len(public)], validation); err != nil {
		return nil, err
	}
	w.names = append(w.names, w.hashed.names...)
	return w, nil
}

// publicTexts reads a public file that was refused for its columns, if it has the texts. The other
// columns come from the validation rows in turn, so that the student sees usual values in them.
func (f *StudentFlags) publicTexts(
	t *cli.Terminal, source modelfile.Source, s *schemas.Schema, validation []schemas.Row, refusal error,
) ([]schemas.Row, error) {
	if !errors.Is(refusal, data.ErrMissingColumn) && !errors.Is(refusal, data.ErrUnknownColumn) {
		return nil, refusal
	}
	only := &schemas.Schema{Name: s.Name, Unit: s.Unit, Label: s.Label, Ignore: slices.Clone(s.Ignore)}
	var texts []string
	for _, c := range s.Columns {
		if c.Kind == schemas.Text {
			texts = append(texts, c.Name)
		} else if c.Name != s.Label {
			only.Ignore = append(only.Ignore, c.Name)
			continue
		}
		only.Columns = append(only.Columns, c)
	}
	names := strings.Join(texts, ", ")
	rows, err := source.Rows(t, f.Public, only, true)
	if errors.Is(err, data.ErrMissingColumn) || errors.Is(err, data.ErrUnknownColumn) {
		return nil, usererr.WithHint(refusal, "--public takes rows like those of --validation, or a CSV "+
			"file of only texts, whose first line is: "+strings.Join(texts, ","))
	} else if err != nil {
		return nil, err
	}
	for i, read := range rows {
		rows[i] = slices.Clone(validation[i%len(validation)])
		rows[i][s.LabelPlace()] = math.NaN()
		for _, name := range texts {
			from, to := only.Place(name)
			at, _ := s.Place(name)
			copy(rows[i][at:], read[from:to])
		}
	}
	fmt.Fprintf(t.Err, "note: %s lacks columns, so the student takes only %s from it, and the other "+
		"inputs from the validation rows\n", filepath.Base(f.Public), names)
	return rows, nil
}

func isStudent(variant string) bool { return strings.HasPrefix(variant, model.VariantStudent) }

// planFor returns the work that makes and measures a variant.
func (w *Plan) planFor(variant string) *Plan {
	if w.hashed == nil || !isStudent(variant) {
		return w
	}
	w.hashed.maker.Progress, w.hashed.eval.teacher = w.maker.Progress, w.eval.teacher
	return w.hashed
}

// encoded returns rows with vectors in place of their texts.
func encoded(
	ctx context.Context, t *cli.Terminal, files encoderloader.Files, s *schemas.Schema, rows []schemas.Row,
) ([]schemas.Row, error) {
	rows, cut, err := files.Encoded(ctx, t, s, rows)
	encoderloader.WarnOfCut(t, cut)
	return rows, err
}

// predictOutputs returns a model's outputs for each row: logits, or the label's number.
func predictOutputs(m *model.Model, rows []schemas.Row) ([][]float32, error) {
	width := m.Network.Outputs()
	outputs := make([]float32, len(rows)*width)
	m.Predictor().Predict(features(m, rows), outputs)
	if !isRegression(m.Schema) {
		return slices.Collect(slices.Chunk(outputs, width)), nil
	}
	asked, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	var all [][]float32
	for _, value := range asked.Answer(m.Thresholds, outputs)[0].Numbers {
		all = append(all, []float32{float32(value)})
	}
	return all, nil
}

// hashedStudent prepares the student. It learns the teacher's answers to the public rows, and is
// measured on the validation rows. Both hold texts; encoded are the public rows with vectors.
func (f *StudentFlags) hashedStudent(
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
	for i, row := range rows {
		if label := &row[s.LabelPlace()]; math.IsNaN(*label) {
			*label = clampLabel(s, predictedLabel(s, outputs[i]))
		}
	}
	w, err := f.studentWork(s, rows, min(max(minExamplesSeen/len(rows), 15), maxDefaultEpochs), false)
	if err != nil {
		return nil, err
	}
	student := w.maker.Float
	if isRegression(s) {
		standardise(student.Statistics, rows, outputs)
	}
	student.Name = cmp.Or(teacher.Name, student.Name)
	student.Unseen, student.Thresholds = teacher.Unseen, teacher.Thresholds
	w.maker.Answers = slices.Concat(outputs...)
	w.eval = evaluator{rows: hashedRows(teacher.Schema, s, validation), labelled: true}
	return w, nil
}

// hashedRows converts rows with texts to a schema that differs only in hashing them.
func hashedRows(from, to *schemas.Schema, rows []schemas.Row) []schemas.Row {
	terms, all := schemas.NewTerms(from, to), make([]schemas.Row, len(rows))
	for i, row := range rows {
		all[i] = terms.Convert(row)
	}
	return all
}
