package audit

import (
	"strings"
	"testing"
)

func TestStepsOfRounds(t *testing.T) {
	f := found(t, 1, "a")
	// Round 1 has two attempts, which are the RoundOpened records 1 and 2.
	at := func(s *tale, opening int, steps ...int64) {
		r := nth[*RoundOpened](s, opening)
		s.insertAfter(r, &RoundSteps{r.Job, r.Round, r.Attempt, steps})
	}
	for _, c := range []forgery{
		{"the same in both attempts", func(s *tale) { at(s, 1, -30); at(s, 2, -30) }, ""},
		{"others in the second", func(s *tale) { at(s, 1, -30); at(s, 2, -31) },
			"different quantisation steps"},
		{"twice", func(s *tale) { at(s, 1, -30); at(s, 1, -30) }, "must be recorded once"},
		{"none", func(s *tale) { at(s, 1) }, "must be recorded once"},
		{"of statistics", func(s *tale) { at(s, 0, -30) }, "when a training round opens"},
		{"out of bounds", func(s *tale) { at(s, 1, 1<<32) }, "is outside"},
		{"after a batch", func(s *tale) {
			s.insertAfter(nth[*BatchAccepted](s, 2), &RoundSteps{"j", 1, 1, []int64{-30}})
		}, "when a training round opens"},
		{"a leap", func(s *tale) {
			at(s, 2, -30)
			s.cutAt(nth[*RoundOpened](s, 3), f.round(2, 1, roundTraining, "m")[0])
			at(s, 3, -21)
		}, "too far"},
	} {
		s := &tale{f.story()}
		c.change(s)
		_, err := replay(encoded(s.records))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}
