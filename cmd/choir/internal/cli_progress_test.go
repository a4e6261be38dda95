package internal_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/cli"
)

// The name of a long stage is printed every two seconds. Short stages are not printed, and nothing
// is printed after the last stage ends.
func TestStagesAreShownEveryTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		s := cli.NewStages(&b, "mine")
		s.Begin("reading data")
		time.Sleep(time.Second)
		s.Begin("dealing examples")
		time.Sleep(3500 * time.Millisecond)
		s.Begin("training")
		s.End()
		s.End()
		time.Sleep(time.Minute)
		if got, want := b.String(),
			"mine: dealing examples, 1s\nmine: dealing examples, 3s\n"; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	})
}

// No remaining time is shown after the last round, and less than a second is shown as "under 1s".
func TestMeterShowsTimeLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		m := cli.NewMeter(&b, "mine")
		time.Sleep(2500 * time.Millisecond)
		m.Rounds(1, 1, 3, "accuracy 0.5")
		time.Sleep(2500 * time.Millisecond)
		m.Rounds(1, 20, 21, "accuracy 0.6")
		time.Sleep(2500 * time.Millisecond)
		m.Rounds(1, 21, 21, "accuracy 0.7")
		want := "mine: round 1 of 3, accuracy 0.5; 5s left\nmine: round 20 of 21, accuracy 0.6; under 1s left\nmine: round 21 of 21, accuracy 0.7\n"
		if got := b.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	})
}
