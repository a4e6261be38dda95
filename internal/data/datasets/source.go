package datasets

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
)

// Source is a model.Source backed by rows in memory. It computes features one batch at a time, so
// it never stores the features of all rows. Training on a Source gives bit-identical results to
// training on the result of Statistics.Matrix.
type Source struct {
	stats       *schemas.Statistics
	width       int
	rows, batch []schemas.Row
	order, left []int32
}

// NewSource returns a Source for rows. It retains rows but does not modify them.
func NewSource(t *schemas.Statistics, rows []schemas.Row) *Source {
	return &Source{stats: t, width: t.Schema().Features(), rows: rows}
}

// Len returns the number of rows.
func (s *Source) Len() int { return len(s.rows) }

// Begin starts a pass over the rows. If rng is nil, the pass uses the original order. Otherwise it
// shuffles the order of the previous pass.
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

// Read fills x and y with the features and labels of the next len(y) rows.
func (s *Source) Read(x, y []float32) error {
	if len(y) > len(s.left) || len(x) != len(y)*s.width {
		return fmt.Errorf("cannot read %d values and %d labels: the source has %d remaining rows with "+
			"%d features each",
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
