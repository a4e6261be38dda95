package recurring

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/internal/testutil/testseed"
)

// Error sums are measured in units of the label's standard deviation, which is small for the trips
// of TestAYear. This second job therefore prices both single seats and whole charters, which differ
// by ten thousand times the noise of a fare.
func pricesCharters(t *testing.T) {
	const charter = 10000
	rng := rand.New(rand.NewPCG(1+testseed.Of(t), 1))
	draw := func() (all [][]trip) {
		all = make([][]trip, shops)
		for i := range 300 * shops {
			one := trip{id: fmt.Sprint(rng.Uint64()), vehicle: "car", km: 5, fare: 22 + rng.NormFloat64()}
			if rng.IntN(2) == 0 {
				one.vehicle, one.fare = "bus", one.fare+charter
			}
			all[i%shops] = append(all[i%shops], one)
		}
		return all
	}
	synctest.Test(t, func(t *testing.T) {
		schema, job := readJob(t, yearSchema("car, bus"),
			"rounds: 2\narchitecture: {name: linear}\nlocal: {epochs: 20, learning_rate: 0.05}\n"+
				"compression: {codec: none}") // the codec needs more rounds to reach this precision
		p, err := replay.NewPlayer(testseed.Context(t), schema, yearNodes[:shops],
			replay.Config{Job: job})
		must(t, err)
		defer func() { must(t, p.Close()) }()
		y := &year{Player: p}
		must(t, y.Begin(testseed.Context(t), []replay.Batch{y.periodOf(0, draw())}))
		reported, trips := y.report(t).rmse, draw()
		scored, err := y.Play(t.Context(), y.periodOf(1, trips), false)
		must(t, err)
		served := rmseOf(withLosses(trips, scored))
		t.Logf("charters: RMSE %.3f, reported %.3f", served, reported)
		if !(served < charter/1000) || math.Abs(reported/served-1) > .2 {
			t.Error("want both alike, and below a thousandth of a charter's fare")
		}
	})
}
