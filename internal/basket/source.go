package basket

import (
	"errors"
	"math/rand/v2"
)

// Source passes a log to a training round in place of examples. It implements family.Source.
type Source struct {
	Log *Log
	Day int64 // the task's date for Log.CountBounded; 0 unless the job bounds its counts
}

// ErrNeedsLog is returned for an attempt to train a basket recommender on feature vectors.
var ErrNeedsLog = errors.New("recommend: baskets trains on a node's purchase log; use choir try, " +
	"choir simulate replay or a job, or set recommend to counts or neural")

// Len is at least 1, because a node whose rows are all cancelled still sends its zeros.
func (s Source) Len() int { return max(s.Log.Len(), 1) }

// Begin does nothing.
func (Source) Begin(*rand.Rand) {}

// Read returns an error, because a log has no feature vectors.
func (Source) Read(_, _ []float32) error { return ErrNeedsLog }
