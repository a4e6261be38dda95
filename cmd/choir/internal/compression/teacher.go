package compression

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/task"
)

const (
	minRecordedRows   = 20      // rows that a teacher must have answered
	maxHeldOutRows    = 5000    // rows that compare student and teacher
	maxHeldOutOutputs = 1 << 26 // the teacher's outputs for these: 256 MiB
	// With few rows a student trains for more epochs, until it has seen this many examples.
	minExamplesSeen  = 64_000
	maxDefaultEpochs = 200
)

// Distil returns the student of --teacher-outputs, and tells how it compares with its teacher.
func (f *StudentFlags) Distil(
	ctx context.Context, t *cli.Terminal, source modelfile.Source,
) (student *model.Model, err error) {
	stages := cli.NewStages(t.Err, "distil")
	defer stages.End()
	stages.Begin("reading")
	w, err := f.fromOutputs(ctx, t, source)
	if err != nil {
		return nil, err
	}
	w.names = []string{model.VariantStudent}
	r, err := w.run(ctx, stages, func(m *model.Model, _ []byte) (string, error) {
		student = m
		return "", nil
	})
	stages.End()
	if err != nil {
		return nil, err
	}
	if err := r.print(t.Err); err != nil {
		return nil, err
	}
	if passes := r.Variants[1].Passes; passes != nil && !*passes {
		fmt.Fprintln(t.Err, "warning: the student is released, though it is worse than its teacher "+
			"by more than the gate; more rows or a larger --student may help")
	}
	student.Variant = model.VariantFloat32
	return student, nil
}

// fromOutputs prepares the students of a teacher of which only outputs are known.
func (f *StudentFlags) fromOutputs(
	ctx context.Context, t *cli.Terminal, source modelfile.Source,
) (*Plan, error) {
	if source.Given() {
		return nil, usererr.Usage("--teacher-outputs replaces the model file",
			"leave --answers and --codes out")
	}
	path := cmp.Or(f.Public, source.Validation)
	if source.Schema == "" || path == "" {
		return nil, usererr.Usage("--teacher-outputs needs --schema and --public",
			"name the rows that the teacher answered, and their schema")
	}
	schema, files, err := modelfile.ResolveSchema(ctx, t, source.Schema)
	if err != nil {
		return nil, err
	}
	*source.Encoders = files
	if _, err := task.Of(schema); err != nil {
		return nil, err
	}
	rows, err := source.RowsInFileOrder(t, path, schema)
	if err != nil {
		return nil, err
	}
	texts := rows
	if rows, err = encoded(ctx, t, files, schema, rows); err != nil {
		return nil, err
	}
	var w *Plan
	if schema.LabelColumn().Kind == schemas.ID {
		w, err = f.teachItems(t.Err, schema, rows)
	} else {
		w, err = f.teach(schema, rows)
	}
	if err != nil {
		return nil, err
	}
	w.encoders = files
	if vectors.Needed(schema) {
		w.texts = texts
	}
	if source.Validation == "" || jobfile.SameFile(path, source.Validation) {
		return w, nil
	}
	further, err := source.Rows(t, source.Validation, schema, false)
	if err != nil {
		return nil, err
	}
	jobfile.WarnOfOverlap(t.Err, schema, texts, further)
	w.eval.metricRows, err = encoded(ctx, t, files, schema, further)
	return w, err
}

// teach divides the answered rows between student and bench. It fills in missing labels.
func (f *StudentFlags) teach(s *schemas.Schema, rows []schemas.Row) (*Plan, error) {
	outputs, err := readOutputs(f.TeacherOutputs, f.TeacherGives, s, rows)
	if err != nil {
		return nil, err
	}
	held, train, labelled, err := holdOut(s, rows)
	if err != nil {
		return nil, err
	}
	for i, row := range rows {
		if label := &row[s.LabelPlace()]; math.IsNaN(*label) {
			*label = clampLabel(s, predictedLabel(s, outputs[i]))
		}
	}
	epochs := 0
	if s.Image == nil {
		epochs = min(max(minExamplesSeen/len(train), 15), maxDefaultEpochs)
	}
	w, err := f.studentWork(s, pick(rows, train), epochs, false)
	if err != nil {
		return nil, err
	}
	if isRegression(s) {
		standardise(w.maker.Float.Statistics, rows, outputs)
	}
	w.eval = evaluator{rows: pick(rows, held), labelled: labelled}
	w.maker.Answers, w.recorded = slices.Concat(pick(outputs, train)...),
		slices.Concat(pick(outputs, held)...)
	return w, nil
}

// studentWork prepares a student that learns from the rows, for so many epochs unless a flag says
// otherwise; 0 is a job's usual number.
func (f *StudentFlags) studentWork(
	s *schemas.Schema, rows []schemas.Row, epochs int, repeats bool,
) (*Plan, error) {
	p := &jobfile.Pushed{}
	err := f.into(p)
	if err != nil {
		return nil, err
	}
	p.StudentEpochs = cmp.Or(p.StudentEpochs, uint32(epochs))
	if p.Model, err = initialStudent(s, rows, repeats); err != nil {
		return nil, err
	}
	w, err := newPlan(p, rows)
	if err != nil {
		return nil, err
	}
	w.names = []string{model.VariantStudent, model.VariantStudentInt8}
	return w, nil
}

// holdOut draws a fifth of the rows. If enough rows have labels, it draws only from these.
func holdOut(s *schemas.Schema, rows []schemas.Row) (held, train []int, labelled bool, _ error) {
	if len(rows) < minRecordedRows {
		return nil, nil, false, fmt.Errorf("the teacher answered %d rows, want at least %d, and "+
			"better thousands", len(rows), minRecordedRows)
	}
	n := min(len(rows)/5, maxHeldOutRows, maxHeldOutOutputs/max(s.Classes(), 1))
	order := rand.New(rand.NewPCG(1, 1)).Perm(len(rows))
	for _, i := range order {
		if len(held) < n && !math.IsNaN(rows[i][s.LabelPlace()]) {
			held = append(held, i)
		} else {
			train = append(train, i)
		}
	}
	if len(held) < min(n, 100) {
		return order[:n], order[n:], false, nil
	}
	return held, train, true, nil
}

// initialStudent returns the default student for a schema, with its initial weights.
func initialStudent(s *schemas.Schema, rows []schemas.Row, repeats bool) (m *model.Model, err error) {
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

// clampLabel returns an answer as a label that the schema allows.
func clampLabel(s *schemas.Schema, answer float32) float64 {
	label := s.LabelColumn()
	if isRegression(s) {
		return min(max(float64(answer), label.Min), label.Max)
	}
	return float64(answer)
}

// standardise turns a teacher's numbers into outputs of a model with these statistics.
func standardise(stats *schemas.Statistics, rows []schemas.Row, outputs [][]float32) {
	s, row := stats.Schema(), slices.Clone(rows[0])
	for _, out := range outputs {
		row[s.LabelPlace()] = clampLabel(s, out[0])
		stats.RowLabels([]schemas.Row{row}, out)
	}
}
