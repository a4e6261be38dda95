package store

import (
	"errors"
	"time"

	"choir.example/model/data"
)

// FeedbackID is the id of the import that holds all feedback.
const FeedbackID = "feedback"

// ErrAnswered says that the store already has the outcome of a prediction.
var ErrAnswered = errors.New("the outcome of this prediction is already known")

// AddExample stores the true outcome of a prediction as a training row. All these rows belong to
// the import FeedbackID. Each prediction id counts once; a second outcome gives ErrAnswered, even
// if it differs.
func (s *Store) AddExample(id string, row data.Row, at time.Time) error {
	_, err := s.AddOutcomes([]Outcome{{ID: id, Rows: []data.Row{row}}}, false, at)
	return err
}

// feedback returns the appender for the import that holds feedback, which it makes if need be.
func (c *change) feedback() *appender {
	if r := c.base.state.feedback(); r != nil {
		return c.appendTo(r.ID)
	}
	a := c.newImport(FeedbackID, Shares{Train: 100})
	a.record.Feedback = true
	return a
}
