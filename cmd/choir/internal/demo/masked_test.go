package demo

import (
	"math"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// The leader is killed between the round's cut and the unmasking. The model must equal that of an
// undisturbed run.
func TestMaskedDemo(t *testing.T) {
	tier.Long.Require(t)
	killed := runDemo(t, func(c *DemoConfig) { c.Masked = true })
	calm := runDemo(t, func(c *DemoConfig) { c.Masked, c.Kill, c.Coordinators = true, false, 1 })
	if f := killed.Failover; f.Victim == "" || f.Counted != 9*5 || killed.Model != calm.Model {
		t.Errorf("%+v after %+v, and %+v without the kill", killed.Model, f, calm.Model)
	}
	if m := killed.Masks; m == nil || *m != (Masks{Groups: 1, Size: 9, Threshold: 6}) {
		t.Errorf("masks: %+v", m)
	}
	if _, page := pageOf(t, killed); !strings.Contains(page, "before their sum was unmasked") ||
		!strings.Contains(page, "only the sum of 9 updates") {
		t.Error("the page does not tell of the masks")
	}
}

// Each demo runs three times: unmasked with a leader kill, masked with a leader kill, and masked
// without one.
func TestCostOfMasks(t *testing.T) {
	tier.Quality.Require(t)
	for _, d := range Descriptions() {
		t.Run(d.Name, func(t *testing.T) {
			run := func(seed int, masked, kill bool) *DemoResult {
				return runDemo(t, func(c *DemoConfig) {
					c.Name, c.Nodes, c.Rounds, c.Masked, c.Kill = d.Name, d.Nodes, d.Rounds, masked, kill
					c.Seed = uint64(seed)
				})
			}
			plain, masked, calm := run(0, false, true), run(0, true, true), run(0, true, false)
			was, is := plain.Trained[0].Held[0], masked.Trained[0].Held[0]
			t.Logf("%s %.4f plain, %.4f masked; %.1f s, %.1f s; %d, %d bytes up; failover %.2f s", was.Title,
				was.Value, is.Value, plain.Seconds, masked.Seconds, plain.Uplink, masked.Uplink,
				masked.Failover.Seconds)
			if masked.Model != calm.Model {
				t.Errorf("%+v with the kill, %+v without", masked.Model, calm.Model)
			}
			seeds := 1
			// rounding differences between processors alone change its RMSE by 0.1%
			if d.Name == "delivery" {
				seeds = 5
			}
			changes, sum := []float64{is.Value - was.Value}, 0.0
			for seed := 1; seed < seeds; seed++ {
				changes = append(changes, run(seed, true, false).Trained[0].Held[0].Value-
					run(seed, false, false).Trained[0].Held[0].Value)
			}
			for seed, change := range changes {
				t.Logf("seed %d: masks change it by %+.4f", seed, change)
				if math.Abs(change) > .01*was.Value {
					t.Errorf("seed %d: masks change %s by more than 1 %%", seed, was.Title)
				}
				sum += change
			}
			if mean := sum / float64(seeds); math.Abs(mean) > .001*max(1, was.Value) {
				t.Errorf("masks change %s by %+.4f on average, want at most 0.1 %%", was.Title, mean)
			}
		})
	}
}
