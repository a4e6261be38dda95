package federation

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/testutil/tier"
)

// A round has 360 validation rows, so a pool has three rounds. No gain is large enough, so the job
// stops as soon as it has two pools.
func TestDeviceJobStopsOnlyAfterEnoughRows(t *testing.T) {
	tier.Costly.Require(t)
	withDevices(t, 3, visits(t), func(f *deviceFleet) {
		for range 20 {
			f.install(datasets.Parts{Train: noisyRows(f.rng, 12, false),
				Validation: noisyRows(f.rng, 20, false), Held: noisyRows(f.rng, 1, false)})
		}
		f.submitFile("visits", plainUpdates+
			"goal: 18\nrelease: best\nstop_early: {patience: 1, min_gain: 1}")
		f.visit(f.phones, 12, time.Hour, func() bool { return len(f.job("visits").Rounds) > 5 })
		f.Kill(f.Leader(f.t.Context()))
		f.visit(f.phones, 12, time.Hour, f.finished("visits"))
		j := f.job("visits")
		if j.BestRound != 3 && j.BestRound != 6 ||
			!strings.Contains(strings.Join(j.Notes, ""), "stopped after round 7 ") {
			t.Errorf("best round %d, notes %q", j.BestRound, j.Notes)
		}
	})
}
