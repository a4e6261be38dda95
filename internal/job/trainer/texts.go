package trainer

import (
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
)

// textColumn says where a kept text is among a row's features; see textvalue.Features.
type textColumn struct {
	Name  string `json:"name"` // of its column
	From  int    `json:"from"`
	Count int    `json:"count"`
}

// errNoTexts keeps a trainer from learning a text's bytes as if they were numbers.
var errNoTexts = errors.New("the job's rows have texts, and it did not say that it takes them; " +
	"upgrade its choir.py, or see docs/how-to/trainer.md")

// SetSchema tells the session the view that its rows have. Open takes that of the model. The schema
// may be nil.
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
