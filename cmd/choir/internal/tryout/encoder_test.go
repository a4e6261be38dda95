package tryout

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/encoders"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

func TestALosingEnglishEncoderNamesTheMultilingualOne(t *testing.T) {
	asked, err := task.Of(&schemas.Schema{Label: "y",
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Boolean}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		encoder string
		gain    float64
		named   bool
	}{
		{encoders.Supported[0], -.3, true}, {encoders.Supported[0], .3, false},
		{encoders.Multilingual, -.3, false}, {"mine", -.3, false},
	} {
		r := &Result{task: asked, english: encoders.IsEnglish(c.encoder),
			OverHashed: &Gain{Value: c.gain}}
		if note := r.EncoderNote(); strings.Contains(note, encoders.Multilingual) != c.named {
			t.Errorf("%+v: %s", c, note)
		}
	}
}

func TestLeakDoesNotIgnoreTheOnlyText(t *testing.T) {
	s := &schemas.Schema{Columns: []schemas.Column{{Name: "question", Kind: schemas.Text},
		{Name: "price", Kind: schemas.Numeric}}}
	for column, ignore := range map[string]bool{"question": false, "price": true} {
		if cure := leakCure(s, column); strings.Contains(cure, "move it to ignore") != ignore {
			t.Errorf("%s: %s", column, cure)
		}
	}
}
