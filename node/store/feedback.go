package store

import (
	"errors"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// FeedbackID is the id of the import that holds all feedback.
const FeedbackID = "feedback"

// ErrAnswered says that the store already has the outcome of a prediction.
var ErrAnswered = errors.New("the outcome of this prediction is already known")

// AddExample stores the true outcome of a prediction as a row. All these rows belong to the import
// FeedbackID. Each prediction id counts once; a second outcome gives ErrAnswered, even if it
// differs.
func (s *Store) AddExample(id string, row schemas.Row, at time.Time) error {
	_, err := s.AddOutcomes([]Outcome{{ID: id, Rows: []schemas.Row{row}}}, false, at)
	return err
}

// feedback returns the appender for the import that holds feedback, which it makes if need be.
func (c *change) feedback() (a *appender) {
	if r := c.base.state.feedback(); r != nil {
		a = c.appendTo(r.ID)
	} else {
		a = c.newImport(FeedbackID, Shares{})
	}
	a.record.Feedback, a.record.ByKey, a.record.Shares = true, true, c.base.state.usualShares()
	return a
}

// usualShares returns the shares by which most imports were split into rows to train on and rows to
// validate on. Of equally many it takes the later ones.
func (st *state) usualShares() Shares {
	usual, uses := DefaultShares(), map[Shares]int{}
	for _, r := range st.imports {
		switch s := r.Shares; {
		case s.Train == 0 || s.Validation == 0 || r.File == recoveredName:
		case !r.Feedback:
			if uses[s]++; uses[s] >= uses[usual] {
				usual = s
			}
		case len(uses) == 0: // it remembers those of imports that are gone
			usual = s
		}
	}
	return usual
}

// partOf returns the part for a row of the outcome with an id. known are the outcome's stored rows,
// and the row is to be number i among them. A stored label keeps its part, wherever a correction
// moves it, and so does a stored row whose label is corrected. A new row is split by its key, as in
// an import. Without one it follows the outcome's id, so a basket stays together.
func (p *feedbackPlan) partOf(id string, row schemas.Row, i int, known []answer) Part {
	at := p.schema.LabelPlace()
	if k := slices.IndexFunc(known, func(a answer) bool { return a.row[at] == row[at] }); k >= 0 {
		return known[k].meta.Part
	}
	if i < len(known) {
		return known[i].meta.Part
	}
	if p.keys.keys != nil {
		if key, ok := rowKeyOf(p.keys.keys, row); ok {
			return p.shares.at(key.High)
		}
	}
	if len(known) > 0 {
		return known[0].meta.Part
	}
	return p.shares.part(FeedbackID+"|"+id, 1)
}
