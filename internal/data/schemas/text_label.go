package schemas

import (
	"errors"
	"fmt"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/usererr"
)

// A label may be a kept text, such as a reply. Only an external trainer can learn it, and choir
// cannot score it. The label therefore travels to the trainer among the features, like any other
// kept text, and the model's outputs are the trainer's own score for each row.

// These constants index a row's outputs if the label is a text.
const (
	LossOutput  = iota // the sum of the row's losses
	CountOutput        // the number of terms in that sum, such as tokens
	textOutputs
)

// LanguageGuide is the page that explains text labels.
const LanguageGuide = "docs/how-to/language-models.md"

// CheckBuiltinLabel returns an error if choir's built-in models cannot predict the label.
func CheckBuiltinLabel(s *Schema) error {
	if s.Problem() != Texts {
		return nil
	}
	return usererr.WithHint(
		fmt.Errorf("label %s is a text, which built-in models cannot predict", s.Label),
		"fine-tune a language model as shown in "+LanguageGuide+", or predict a class")
}

func (s *Schema) checkTextLabel() error {
	switch label := s.LabelColumn(); {
	case label.Kind != Text:
	case !label.keepsForTrainer() || label.Search:
		return setting.Errorf("label", " %s is a text, so it needs keep: true and no encoder; see %s",
			s.Label, LanguageGuide)
	case s.LabelDelay != "" || HasPending(label) || s.LogPredictions || s.Image != nil:
		return errors.New("a text label does not support labelDelay, pending, logPredictions or image")
	}
	return nil
}

// hasFeatures reports whether the feature vector has a place for the column. Apart from a text for
// a trainer, the label has none.
func (s *Schema) hasFeatures(c *Column) bool { return c.Name != s.Label || s.passesText(c) }

// checkLabelText is Column.checkText for a label, which must be present as a text.
func (c *Column) checkLabelText(values []float64) error {
	if textvalue.FormOf(values) != textvalue.Text {
		return errors.New("the value is missing")
	}
	return c.checkText(values)
}
