package compression

import (
	"fmt"
	"io"
	"math"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/model"
)

// The student has its own statistics, so a teacher's numbers must be converted. Here no public row
// has a label.
func TestHashedStudentLearnsANumber(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var files encoderloader.Files
	_, file := encodertest.New(t, 1)
	digest, dim, err := files.Add(file)
	check(err)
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
	teacher.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, labelled))
	check(err)
	spec := model.MLP(dim)
	spec.Loss = "squared"
	teacher.Network, err = spec.Compile()
	check(err)
	teacher.Params = teacher.Network.Initial(1)

	quiet, flags := &cli.Terminal{Err: io.Discard}, &StudentFlags{StudentEpochs: 60}
	w, err := flags.withEncoders(t.Context(), quiet, &jobfile.Pushed{Model: teacher}, files,
		rowsWith(func(int) float64 { return math.NaN() }), labelled)
	check(err)
	student, err := w.hashed.maker.Make(t.Context(), model.VariantStudent)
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
