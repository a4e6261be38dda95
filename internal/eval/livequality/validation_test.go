package livequality

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/eval"
)

// A sampler evaluates a model on n new rows. A degraded model guesses, or has thrice the error.
type sampler func(rng *rand.Rand, n int, degraded bool) Validation

func aucSampler(rate, separation float64) sampler {
	return func(rng *rand.Rand, n int, degraded bool) Validation {
		scores, labels, positives := make([]float64, n), make([]float64, n), 0.0
		for i := range n {
			scores[i] = rng.NormFloat64()
			if rng.Float64() < rate {
				labels[i], positives = 1, positives+1
			}
			if !degraded {
				scores[i] += separation * labels[i]
			}
		}
		return Validation{Value: eval.AUC(scores, labels), Weight: positives * (1 - positives/float64(n))}
	}
}

func sampleAccuracy(rng *rand.Rand, n int, degraded bool) Validation {
	v, p := Validation{Weight: float64(n)}, .8
	if degraded {
		p = .5
	}
	for range n {
		if rng.Float64() < p {
			v.Value += 1 / v.Weight
		}
	}
	return v
}

// errorSampler draws log-normal errors.
func errorSampler(sigma float64) sampler {
	return func(rng *rand.Rand, n int, degraded bool) Validation {
		v := Validation{Weight: float64(n)}
		for range n {
			e := math.Exp(sigma * rng.NormFloat64())
			if degraded {
				e *= 3
			}
			v.Value, v.MAE = v.Value+e*e/v.Weight, v.MAE+e/v.Weight
		}
		v.Value = math.Sqrt(v.Value)
		return v
	}
}

// Each run has entirely new rows, which is the noisiest case, and is compared with 14 earlier ones.
func TestValidationAlertRates(t *testing.T) {
	const runs, references, trials = 1000, 14, 100
	for name, c := range map[string]struct {
		key    string
		sample sampler
		enough int // rows that must reveal a degradation
	}{
		"AUC 0.8":       {"auc", aucSampler(.3, 1.2), 400},
		"rare AUC 0.92": {"auc", aucSampler(.05, 2), 1000},
		"accuracy":      {"accuracy", sampleAccuracy, 200},
		"RMSE":          {"rmse", errorSampler(.7), 100},
		"long tail":     {"rmse", errorSampler(1.5), 2000},
	} {
		rng := rand.New(rand.NewPCG(1, 2))
		var past []Validation
		alarms, found := 0, 0
		for len(past) < runs {
			now := c.sample(rng, MinRows<<rng.IntN(4), false)
			if !now.Sufficient() {
				continue
			}
			for _, was := range past[max(len(past)-references, 0):] {
				if now.WorseThan(was, c.key) {
					alarms++
					break
				}
			}
			past = append(past, now)
		}
		for range trials {
			if c.sample(rng, c.enough, true).WorseThan(c.sample(rng, c.enough, false), c.key) {
				found++
			}
		}
		t.Logf("%s: %d false alarms in %d runs; %d of %d drops found", name, alarms, runs, found, trials)
		if alarms > 0 || found < trials*9/10 {
			t.Fail()
		}
	}
}
