package datasets

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
)

// Source is a model.Source of rows in memory. It makes their features a batch at a time, so that
// many categories or ramps cost no memory. Training gives the same bits as on Statistics.Matrix.
type Source struct {
	stats       *schemas.Statistics
	width       int
	rows, batch []schemas.Row
	order, left []int32
}

// NewSource returns the examples of rows. It keeps the rows and only reads them.
func NewSource(t *schemas.Statistics, rows []schemas.Row) *Source {
	return &Source{stats: t, width: t.Schema().Features(), rows: rows}
}

// Len is the number of rows.
func (s *Source) Len() int { return len(s.rows) }

// Begin starts a pass: in the rows' order if rng is nil, or else with the last order shuffled.
func (s *Source) Begin(rng *rand.Rand) {
	if rng == nil || s.order == nil {
		s.order = slices.Grow(s.order[:0], len(s.rows))
		for i := range s.rows {
			s.order = append(s.order, int32(i))
		}
	}
	order := s.order
	if rng != nil {
		rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	}
	s.left = s.order
}

// Read writes the features and labels of the next len(y) rows.
func (s *Source) Read(x, y []float32) error {
	if len(y) > len(s.left) || len(x) != len(y)*s.width {
		return fmt.Errorf("read %d values and %d labels of %d rows with %d features",
			len(x), len(y), len(s.left), s.width)
	}
	s.batch = s.batch[:0]
	for _, i := range s.left[:len(y)] {
		s.batch = append(s.batch, s.rows[i])
	}
	s.left = s.left[len(y):]
	s.stats.RowFeatures(s.batch, x)
	s.stats.RowLabels(s.batch, y)
	return nil
}
