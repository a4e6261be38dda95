package tryout

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

func TestALosingEnglishEncoderNamesTheMultilingualOne(t *testing.T) {
	labelTask, err := task.Of(&schemas.Schema{Label: "y",
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Boolean}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		encoder string
		gain    float64
		named   bool
	}{
		{hub.Supported[0], -.3, true}, {hub.Supported[0], .3, false},
		{hub.Multilingual, -.3, false}, {"mine", -.3, false},
	} {
		r := &Result{task: labelTask, englishEncoder: hub.IsEnglish(c.encoder),
			GainOverHashed: &Gain{Value: c.gain}}
		if note := r.EncoderNote(); strings.Contains(note, hub.Multilingual) != c.named {
			t.Errorf("%+v: %s", c, note)
		}
	}
}

func TestLeakDoesNotIgnoreTheOnlyText(t *testing.T) {
	s := &schemas.Schema{Columns: []schemas.Column{{Name: "question", Kind: schemas.Text},
		{Name: "price", Kind: schemas.Numeric}}}
	for column, ignore := range map[string]bool{"question": false, "price": true} {
		if hint := leakHint(s, column); strings.Contains(hint, "move the column to the "+
			"ignore list") != ignore {
			t.Errorf("%s: %s", column, hint)
		}
	}
}
