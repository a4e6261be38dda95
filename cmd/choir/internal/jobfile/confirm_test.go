package jobfile

import (
	"errors"
	"io"
	"testing"
)

func TestAGoalThatNoiseOutweighsNeedsOneConfirmation(t *testing.T) {
	for goal, refused := range map[string]bool{"goal: 3\nminimum_cohort: 3": true, "": false} {
		s, err := Read(jobFile(t, "population: devices\nprivacy: {protect: node, epsilon: 1}\n"+goal),
			Overrides{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.checkResults(nil); errors.Is(err, ErrUnconfirmed) != refused {
			t.Errorf("%q: %v", goal, err)
		}
		if err := s.checkResults(s.Spec); err != nil {
			t.Errorf("%q: an update asks again: %v", goal, err)
		}
		s.AsIs = true
		if err := s.checkResults(nil); err != nil {
			t.Errorf("%q with --as-is: %v", goal, err)
		}
	}
}
