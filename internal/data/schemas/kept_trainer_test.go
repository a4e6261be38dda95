package schemas

import (
	"math"
	"testing"

	"choir.example/internal/data/textvalue"
)

func TestHashesAreLeftOutOfATrainersTexts(t *testing.T) {
	both := hashedQuestion
	both.Keep = true
	before, table := questions(t, hashedQuestion), questions(t, both)
	job, err := table.WithInputs(textvalue.Inputs)
	if err != nil {
		t.Fatal(err)
	}
	old := NewTerms(before, table).Convert(rowWithText(t, before, "my parcel"))
	terms, out := NewTerms(table, job), make(Row, job.Values())
	if terms.Keep() || terms.Into(out, old) || !math.IsNaN(float64(featuresOfRow(t, job, old)[0])) {
		t.Error("a trainer gets hashes for a text")
	}
	if !terms.Into(out, rowWithText(t, table, "late")) {
		t.Fatal("a text is left out")
	}
	x := featuresOfRow(t, job, out)
	if len(x) != textvalue.Features || x[0] != 4 || x[1] != 'l'|'a'<<8|'t'<<16 || x[2] != 'e' {
		t.Errorf("%d features begin with %v", len(x), x[:3])
	}
}

func TestATrainerGetsTheVectorOfAnEncoder(t *testing.T) {
	c := jobQuestion
	c.Keep = true
	view, err := questions(t, c).WithInputs(textvalue.Inputs)
	if err != nil || view.Inputs() != InputsStandard || view.Features() != c.Dim {
		t.Errorf("%d features of the kind %s, %v", view.Features(), view.Inputs(), err)
	}
}
