package state_test

import (
	"testing"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

func TestARecurringJobDropsItsOldestRounds(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range []struct {
		protocol int
		keep     string
		dropped  int
	}{{4, "1", 3}, {4, "2", 1}, {3, "1", 0}} {
		d := newRecurring(t, c.protocol, "max_attempts: 1000 keep_models: "+c.keep)
		d.run(everybody, state.RunReleased) // rounds 0 to 2
		d.wake()
		for range 520 {
			d.begin(everybody)
			d.tell(`abandon_round { KEY reason: "no line" }`)
		}
		d.run(everybody, state.RunReleased)
		before := d.job()
		d.wake()
		j := d.job()
		if j.Dropped != c.dropped || j.Attempts() != 525 || j.Rounds[0] != before.Rounds[c.dropped] ||
			len(j.Kept()) != len(before.Kept()) {
			t.Errorf("%+v: it has dropped %d of %d attempts", c, j.Dropped, j.Attempts())
		}
		if j.HasDropped(0) != (c.dropped > 0) || j.HasDropped(3) {
			t.Errorf("%+v: it is wrong about what it has dropped", c)
		}
		d.run(everybody, state.RunReleased)
	}
}
