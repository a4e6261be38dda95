package totals

import (
	"encoding/json"
	"fmt"
	"iter"
)

// Span is a run of days that a file covers.
type Span struct {
	First, Last int // counted from 1970
	// Closings holds the minute of the last line on each of the days up to Last, or noLine. It
	// shows whether the export has its whole last day. Spans of older imports have none.
	Closings []int
}

// noLine is the closing of a day without lines.
const noLine = -1

// closings iterates over the times of the days' last lines.
func (s Span) closings() iter.Seq[wallTime] {
	return func(yield func(wallTime) bool) {
		first := s.Last + 1 - len(s.Closings)
		for i, closing := range s.Closings {
			if closing != noLine && !yield(wallTime(first+i)*day+wallTime(closing)*minute) {
				return
			}
		}
	}
}

// MarshalJSON encodes a span as one array: its first day, its last day and its closings.
func (s Span) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]int{s.First, s.Last}, s.Closings...))
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *Span) UnmarshalJSON(b []byte) error {
	var numbers []int
	if err := json.Unmarshal(b, &numbers); err != nil {
		return err
	}
	if len(numbers) < 2 {
		return fmt.Errorf("a span of days has %d numbers; expected at least 2", len(numbers))
	}
	*s = Span{First: numbers[0], Last: numbers[1], Closings: append([]int(nil), numbers[2:]...)}
	return nil
}
