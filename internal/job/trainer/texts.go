package trainer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/eval"
)

// textColumn records which of a row's features hold the raw text of a column; see
// textvalue.Features.
type textColumn struct {
	Name  string `json:"name"` // name of the column
	From  int    `json:"from"`
	Count int    `json:"count"`
	Label bool   `json:"label,omitempty"` // the text is the label, not an input
}

// HasTextLabel reports whether the label of the session's rows is a text.
func (s *Session) HasTextLabel() bool { return hasLabel(s.texts) }

func hasLabel(texts []textColumn) bool {
	return slices.ContainsFunc(texts, func(c textColumn) bool { return c.Label })
}

// errNoTextLabels prevents an older trainer from reading the label as an input.
var errNoTextLabels = errors.New("the job's label is a text, but the process did not declare " +
	"support for text labels; upgrade the trainer's choir.py, or see docs/how-to/trainer.md")

// checkScores returns an error unless out holds a valid loss sum and count for each row.
func checkScores(out []float32, width int) error {
	for row := range slices.Chunk(out, width) {
		if !eval.IsScore(row[schemas.LossOutput], row[schemas.CountOutput]) {
			return fmt.Errorf("the process returned an invalid score; expected a loss sum of at least 0 "+
				"and a whole count from 1 to %d for each row", eval.MaxScoreCount)
		}
	}
	return nil
}

// errNoTexts is returned if the rows contain raw texts and the trainer has not declared support for
// them. Such a trainer would mistake the bytes of a text for numeric features.
var errNoTexts = errors.New("the job's rows contain texts, but the process did not declare " +
	"support for texts; upgrade the trainer's choir.py, or see docs/how-to/trainer.md")

// SetSchema sets the schema of the session's rows. The schema determines which features the trainer
// reads as raw text, and may be nil. A session uses the model's schema until SetSchema is called.
func (s *Session) SetSchema(view *schemas.Schema) {
	s.texts, view = nil, cmp.Or(view, s.program.Schema)
	if view == nil || view.Inputs() != textvalue.Inputs {
		return
	}
	columns := view.FeatureColumns()
	for at := 0; at < len(columns); at++ {
		if c := &columns[at]; c.Keep && c.Encoder == "" {
			s.texts = append(s.texts, textColumn{c.Name, at, textvalue.Features, c.Name == view.Label})
			at += textvalue.Features - 1
		}
	}
}
