package trainer

import (
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
)

// textColumn is the position of a raw text among a row's features; see textvalue.Features.
type textColumn struct {
	Name  string `json:"name"` // name of the column
	From  int    `json:"from"`
	Count int    `json:"count"`
}

// errNoTexts prevents a trainer from treating the bytes of a text as numeric features.
var errNoTexts = errors.New("the job's rows contain texts, but the process did not declare " +
	"support for texts; upgrade the trainer's choir.py, or see docs/how-to/trainer.md")

// SetSchema sets the schema view that describes the session's rows. Open initially uses the model's
// schema. view may be nil.
func (s *Session) SetSchema(view *schemas.Schema) {
	s.texts = nil
	if view == nil || view.Inputs() != textvalue.Inputs {
		return
	}
	columns := view.FeatureColumns()
	for at := 0; at < len(columns); at++ {
		if c := &columns[at]; c.Keep && c.Encoder == "" {
			s.texts = append(s.texts, textColumn{c.Name, at, textvalue.Features})
			at += textvalue.Features - 1
		}
	}
}
