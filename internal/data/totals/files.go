package totals

import (
	"math"

	"choir.example/internal/data/schemas"
)

// HashOf returns a hash of some values of a line.
func HashOf(values []float64) (hash uint64) {
	for _, x := range values {
		hash = mix(hash, math.Float64bits(x))
	}
	return hash
}

// StepStarts returns a function that maps a value of the time column to the start of its step, or
// of the step that lies `ahead` steps later.
func StepStarts(s *schemas.Schema) func(time float64, ahead int) float64 {
	c := newCalendar(s.Zone(), s.History)
	return func(time float64, ahead int) float64 {
		w, _ := c.wall(time)
		return c.stored(c.start(c.stepOf(w) + ahead))
	}
}
