package store

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"time"

	"choir.example/model/data"

	"go.etcd.io/bbolt"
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

const answerBytes = 16

// answerKey is the key of a prediction's id in the bucket of answers.
func answerKey(id string) []byte {
	h := sha256.Sum256([]byte("choir/feedback/v1|" + id))
	return h[:answerBytes]
}

// nextFeedback returns a copy of the feedback's import, or a new one.
func (s *Store) nextFeedback(schema *data.Schema) (*storedImport, error) {
	if h := s.feedback(); h != nil {
		next := *h
		return &next, nil
	}
	digest := schema.Digest()
	h := &storedImport{record: record{
		Import: Import{ID: s.newID(), File: FeedbackID, Schema: hex.EncodeToString(digest[:])},
		Shares: Shares{Train: 100}, Order: s.order() + 1, Feedback: true,
	}}
	var err error
	h.box, err = s.keys.add(h.ID)
	return h, err
}

// feedback returns the import that holds feedback, nil before the first. The caller holds mu.
func (s *Store) feedback() *storedImport {
	for _, h := range s.stored {
		if h.Feedback {
			return h
		}
	}
	return nil
}

// forgetAnswers empties the list of answered predictions.
func forgetAnswers(tx *bbolt.Tx) error {
	if err := tx.DeleteBucket(bucketAnswers); err != nil {
		return err
	}
	_, err := tx.CreateBucket(bucketAnswers)
	return err
}

// countAnswers returns the number of answered predictions.
func countAnswers(tx *bbolt.Tx) (n int, err error) {
	seen := map[uint64]bool{}
	err = tx.Bucket(bucketAnswers).ForEach(func(_, v []byte) error {
		if len(v) == 8 {
			seen[binary.BigEndian.Uint64(v)] = true
		}
		n++
		return nil
	})
	if err == nil && len(seen) != n {
		err = damagef("the list of answered predictions is wrong")
	}
	return n, err
}
