package kernel

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLSTMGrad(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		for _, h := range []int{1, 7, 8, 9, 37} {
			gates, tanhC, lastC := random(rng, 4*h), random(rng, h), random(rng, h)
			dh, dc := random(rng, h), random(rng, h)
			// run returns the gates and dc, each followed by a guard value.
			run := func() []float32 {
				all := slices.Concat(gates, []float32{guard}, dc, []float32{guard})
				LSTMGrad(all[:4*h], tanhC, lastC, slices.Clone(dh), all[4*h+1:][:h], make([]float32, h))
				return all
			}
			got, want := run(), slices.Repeat([]float32{guard}, 5*h+2)
			for j := range h {
				i, o, f, g := gates[j], gates[h+j], gates[2*h+j], gates[3*h+j]
				d := dc[j] + dh[j]*o*(1-tanhC[j]*tanhC[j])
				want[j], want[h+j] = d*g*i*(1-i), dh[j]*tanhC[j]*o*(1-o)
				want[2*h+j], want[3*h+j] = d*lastC[j]*f*(1-f), d*i*(1-g*g)
				want[4*h+1+j] = d * f
			}
			for j := range got {
				if !near(got[j], float64(want[j]), 1e-4) {
					t.Fatalf("%d units: value %d is %v, want %v", h, j, got[j], want[j])
				}
			}
			fused := active.lstmGrad
			active.lstmGrad = nil
			single := run()
			active.lstmGrad = fused
			if !slices.Equal(got, single) {
				t.Errorf("%d units: one kernel gives %v, and the single ones %v", h, got, single)
			}
		}
	})
}
