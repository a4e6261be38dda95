package tryout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestUnsureThresholdKeeps95Percent(t *testing.T) {
	for _, c := range []struct {
		certain int // number of rows with confidence 1
		others  []float64
		want    float64 // 0 means no suggestion
	}{
		{0, nil, 0},
		{18, []float64{.5}, 0},
		{18, []float64{.5, .4}, .5},
		{56, []float64{.7779, .2, .3, .6}, .777},
		{30, slices.Repeat([]float64{.25}, 30), .25},
		{60, nil, .999},
		{18, []float64{.0005, .0005}, 0},
	} {
		all := append(slices.Repeat([]float64{1}, c.certain), c.others...)
		got, ok := unsureThreshold(all)
		kept := coverageAt(got, all).Kept
		if got != c.want || ok != (c.want > 0) || 100*kept < 95*len(all) {
			t.Errorf("%+v: threshold %v (%t) keeps %d rows", c, got, ok, kept)
		}
	}
}

// The two shops use opposite classes, so only their personal models can be confident.
func TestUnsureUsesThePersonalModels(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	c := config(t, `{name: s, unit: order, label: y, ignore: [shop], columns: [
		{name: gift, kind: boolean}, {name: y, kind: category, categories: [a, b]}]}`,
		"shop,gift,y", 600, func(i int) string {
			return fmt.Sprintf("s%d,%d,%c", i%2, i/2%2, "abba"[i%4])
		})
	c.NodesBy = "shop"
	r := run(t, c)
	if u := r.Unsure; u == nil || u.Threshold < .8 || u.Validation.Rows != r.Rows.Validation ||
		u.Test.Rows != r.Rows.Test ||
		!strings.Contains(r.UnsureNote(), fmt.Sprintf(`"unsure: %v" to job.yaml`, u.Threshold)) {
		t.Error(u, r.UnsureNote())
	}
}

func TestUnsureIsOnlyForClasses(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	r := run(t, parcels(t, 200, func(kg float64, _ int) float64 { return kg }))
	if r.Unsure != nil || r.UnsureNote() != "" {
		t.Error(r.UnsureNote())
	}
}
