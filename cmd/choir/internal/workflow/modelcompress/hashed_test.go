package modelcompress

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
)

// encoderSet runs encoders in memory, and attaches none to files.
type encoderSet vectors.Set

func (e encoderSet) Encode(
	_ context.Context, s *schemas.Schema, rows []schemas.Row,
) (copies []schemas.Row, err error) {
	for _, row := range rows {
		copies = append(copies, slices.Clone(row))
	}
	_, err = vectors.Set(e).EncodeRows(s, copies)
	return copies, err
}

func (encoderSet) Attach(file []byte, _ *schemas.Schema) ([]byte, error) { return file, nil }

// The student has its own statistics, so the teacher's numeric outputs must be rescaled. Here no
// public row has a label.
func TestHashedStudentLearnsANumber(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	encoder, file := encodertest.New(t, 1)
	digest, dim := vectors.Digest(file), encoder.Width()
	s := &schemas.Schema{Name: "q", Unit: "question", Label: "minutes", Columns: []schemas.Column{
		{Name: "text", Kind: schemas.Text, Encoder: "tiny", Digest: digest, Dim: dim},
		{Name: "minutes", Kind: schemas.Numeric, Max: 1000}}}
	rowsWith := func(label func(i int) float64) (rows []schemas.Row) {
		for i := range 40 {
			row := make(schemas.Row, s.Values())
			textvalue.PutText(row[:s.LabelPlace()], fmt.Sprint(encodertest.Words[i%10], " please"))
			row[s.LabelPlace()] = label(i)
			rows = append(rows, row)
		}
		return rows
	}
	labelled := rowsWith(func(i int) float64 { return float64(400 + 5*i) })
	teacher := &model.Model{Name: "q", Variant: model.VariantFloat32, Schema: s}
	var err error
	teacher.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, labelled))
	check(err)
	spec := model.MLP(dim)
	spec.Loss = "squared"
	teacher.Network, err = spec.Compile()
	check(err)
	teacher.Params = teacher.Network.Initial(1)

	cfg := Config{Model: teacher, Validation: labelled[:1], Student: Student{Epochs: 60},
		Public: rowsWith(func(int) float64 { return math.NaN() })}
	w, err := NewPlan(t.Context(), cfg, encoderSet{digest: encoder}, &observer{})
	check(err)
	student, err := w.hashed.maker.Build(t.Context(), model.VariantStudent)
	check(err)
	// Compare the two models on the student's training rows, which a second plan prepares.
	cfg.Validation = labelled
	cfg.Public = cfg.Public[:1]
	w, err = NewPlan(t.Context(), cfg, encoderSet{digest: encoder}, &observer{})
	check(err)
	want, err := predictOutputs(teacher, w.eval.rows)
	check(err)
	got, err := predictOutputs(student, w.hashed.eval.rows)
	check(err)
	var errors, spread float64
	for i := range want {
		errors += math.Abs(float64(got[i][0] - want[i][0]))
		spread += math.Abs(float64(want[(i+1)%len(want)][0] - want[i][0]))
	}
	if !(errors < spread/5) {
		t.Errorf("the student answers %v, and its teacher %v", got[:10], want[:10])
	}
}
