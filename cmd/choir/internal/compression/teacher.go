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
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
)

const (
	fewestAnswered = 20   // rows that a teacher must have answered
	mostHeldOut    = 5000 // rows that compare student and teacher
	// With few rows a student trains for more epochs, until it has seen this many examples.
	minExamplesSeen = 64_000
)

// Distil returns the student of --teacher-outputs, and tells how it compares with its teacher.
func (f *StudentFlags) Distil(
	ctx context.Context, t *cli.Terminal, source modelfile.Source,
) (student *model.Model, err error) {
	stages := cli.NewStages(t.Err, "distil")
	defer stages.End()
	stages.Begin("reading")
	w, err := f.fromOutputs(t, source)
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
func (f *StudentFlags) fromOutputs(t *cli.Terminal, source modelfile.Source) (*work, error) {
	if source.Given() {
		return nil, cli.Usage("--teacher-outputs replaces the model file",
			"leave --answers and --codes out")
	}
	path := cmp.Or(f.Public, source.Validation)
	if source.Schema == "" || path == "" {
		return nil, cli.Usage("--teacher-outputs needs --schema and --public",
			"name the rows that the teacher answered, and their schema")
	}
	schema, err := rowsfile.ReadSchema(source.Schema)
	if err != nil {
		return nil, err
	}
	if err := checkTeachable(schema); err != nil {
		return nil, err
	}
	rows, err := source.Rows(t, path, schema, true)
	if err != nil {
		return nil, err
	}
	outputs, err := readOutputs(f.TeacherOutputs, f.TeacherGives, schema, rows)
	if err != nil {
		return nil, err
	}
	w, err := f.teach(schema, rows, outputs)
	if err == nil && source.Validation != "" && !jobfile.SameFile(path, source.Validation) {
		w.bench.further, err = source.Rows(t, source.Validation, schema, false)
		jobfile.WarnOfOverlap(t.Err, schema, rows, w.bench.further)
	}
	return w, err
}

// checkTeachable refuses schemas whose rows or answers no file of outputs lines up with.
func checkTeachable(s *data.Schema) error {
	if _, err := task.Of(s); err != nil {
		return err
	}
	if s.LabelColumn().Kind == data.ID ||
		slices.ContainsFunc(s.Columns, func(c data.Column) bool { return c.Of != "" }) {
		return cli.WithHint(fmt.Errorf("schema %s gathers histories, so its rows do not line up "+
			"with --teacher-outputs", s.Name), "write each row's history into a column of kind sequence")
	}
	return nil
}

// teach divides the answered rows between student and bench. It fills in missing labels.
func (f *StudentFlags) teach(s *data.Schema, rows []data.Row, outputs [][]float32) (*work, error) {
	if len(rows) < fewestAnswered {
		return nil, fmt.Errorf("the teacher answered %d rows, want at least %d, and better thousands",
			len(rows), fewestAnswered)
	}
	held, taught, labelled := holdOut(s, rows)
	for i, row := range rows {
		if label := &row[s.LabelPlace()]; math.IsNaN(*label) {
			*label = clamped(s, answerOf(s, outputs[i]))
		}
	}
	p := &jobfile.Pushed{}
	if err := f.into(p); err != nil {
		return nil, err
	}
	if p.StudentEpochs == 0 && s.Image == nil {
		p.StudentEpochs = uint32(min(max(minExamplesSeen/len(taught), 15), 200))
	}
	var err error
	if p.Model, err = untrained(s, pick(rows, taught)); err != nil {
		return nil, err
	}
	w, err := newWork(p, pick(rows, taught))
	if err != nil {
		return nil, err
	}
	if numeric(s) {
		standardise(p.Model.Statistics, rows, outputs)
	}
	w.names = []string{model.VariantStudent, model.VariantStudentInt8}
	w.bench = bench{rows: pick(rows, held), labelled: labelled}
	w.maker.Answers, w.recorded = slices.Concat(pick(outputs, taught)...),
		slices.Concat(pick(outputs, held)...)
	return w, nil
}

// holdOut draws a fifth of the rows. If enough rows have labels, it draws only from these.
func holdOut(s *data.Schema, rows []data.Row) (held, taught []int, labelled bool) {
	n := min(len(rows)/5, mostHeldOut)
	order := rand.New(rand.NewPCG(1, 1)).Perm(len(rows))
	for _, i := range order {
		if len(held) < n && !math.IsNaN(rows[i][s.LabelPlace()]) {
			held = append(held, i)
		} else {
			taught = append(taught, i)
		}
	}
	if len(held) < min(n, 100) {
		return order[:n], order[n:], false
	}
	return held, taught, true
}

// untrained returns the default student for a schema, with its initial weights.
func untrained(s *data.Schema, rows []data.Row) (m *model.Model, err error) {
	m = &model.Model{Name: s.Name, Variant: model.VariantFloat32, Schema: s}
	if m.Statistics, err = data.NewStatistics(s, data.Collect(s, rows)); err != nil {
		return nil, err
	}
	spec, err := jobspec.SmallStudent(s).For(s).Spec(s.Input(), s.Classes(), s.Tables()...)
	if err != nil {
		return nil, err
	}
	if m.Network, err = spec.Compile(); err != nil {
		return nil, err
	}
	m.Params = m.Network.Initial(0)
	return m, nil
}

// clamped returns an answer as a label that the schema allows.
func clamped(s *data.Schema, answer float32) float64 {
	label := s.LabelColumn()
	if numeric(s) {
		return min(max(float64(answer), label.Min), label.Max)
	}
	return float64(answer)
}

// standardise turns a teacher's numbers into outputs of a model with these statistics.
func standardise(stats *data.Statistics, rows []data.Row, outputs [][]float32) {
	s, row := stats.Schema(), slices.Clone(rows[0])
	for _, out := range outputs {
		row[s.LabelPlace()] = clamped(s, out[0])
		stats.RowLabels([]data.Row{row}, out)
	}
}
