package review

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/eval"
	"choir.example/model"
)

// fires returns the fraction of comparisons, each on the given number of rows, that find a model
// significantly worse.
func fires(
	minimum float64, rows int, losses func(rng *rand.Rand) (before, now float64),
) (share float64) {
	const tries = 2000
	rng := rand.New(rand.NewPCG(uint64(rows), 1))
	for range tries {
		var c eval.Comparison
		for range rows {
			before, now := losses(rng)
			c.Add(float32(before), float32(now))
		}
		if c.Worse(voteZScore, eval.MinEffect{Relative: minRelativeRise, Absolute: minimum}) {
			share++
		}
	}
	return share / tries
}

// scores returns a generator of the losses of two calibrated models with correlated scores. before
// and now give the distance between the two classes' scores in standard deviations. A distance d
// gives an AUC of Φ(d/√2).
func scores(before, now, correlation float64) func(*rand.Rand) (float64, float64) {
	return func(rng *rand.Rand) (float64, float64) {
		y, a := rng.IntN(2), rng.NormFloat64()
		b := correlation*a + math.Sqrt(1-correlation*correlation)*rng.NormFloat64()
		loss := func(apart, noise float64) float64 {
			logit := apart * (apart*(float64(y)-.5) + noise)
			return model.CrossEntropy([]float32{float32(logit)}, float32(y))
		}
		return loss(before, a), loss(now, b)
	}
}

func TestHowOftenANodeCallsAModelWorse(t *testing.T) {
	const auc79, auc68 = 1.14, .66
	errs := func(before, now, tail float64) func(*rand.Rand) (float64, float64) {
		return func(rng *rand.Rand) (float64, float64) {
			a, b := before*rng.NormFloat64(), now*rng.NormFloat64()*math.Exp(tail*rng.NormFloat64())
			return a * a, b * b
		}
	}
	for _, c := range []struct {
		name           string
		share          float64
		minimum, limit float64
	}{
		{"AUC .68 against .79, 40 rows", fires(minEntropyRise, 40, scores(auc79, auc68, .58)),
			.25, 1},
		{"AUC .68 against .79, 400 rows", fires(minEntropyRise, 400, scores(auc79, auc68, .58)),
			.95, 1},
		{"RMSE 189 against 2.8, 10 rows", fires(minSquaredErrorRise, 10, errs(2.8, 189, 0)),
			.995, 1},
		{"the same with a long tail", fires(minSquaredErrorRise, 10, errs(2.8, 189, 1)), .98, 1},
		{"equal AUC, 5 rows", fires(minEntropyRise, 5, scores(auc79, auc79, .9)), 0, .04},
		{"equal AUC, 40 rows", fires(minEntropyRise, 40, scores(auc79, auc79, .9)), 0, .04},
		{"equal RMSE, 10 rows", fires(minSquaredErrorRise, 10, errs(1, 1, 0)), 0, .04},
		{"a better RMSE", fires(minSquaredErrorRise, 10, errs(189, 2.8, 0)), 0, 0},
		{"two rows", fires(minSquaredErrorRise, 2, errs(2.8, 189, 0)), 0, 0},
	} {
		t.Logf("%s: %.3f", c.name, c.share)
		if c.share < c.minimum || c.share > c.limit {
			t.Errorf("%s: in %.3f of the tries, want %v to %v", c.name, c.share, c.minimum, c.limit)
		}
	}
}

func TestASureLossMustBeNoticeable(t *testing.T) {
	for _, c := range []struct {
		before, now float32
		worse       bool
	}{{.5, .502, false}, {.5, .51, true}, {1e-6, 9e-6, false}, {0, 0, false}} {
		var both eval.Comparison
		for range 1000 {
			both.Add(c.before, c.now)
			both.Add(float32(math.NaN()), 1)
		}
		if both.Worse(3, new(Loss).MinEffect()) != c.worse || both.Rows() != 1000 {
			t.Errorf("%+v on %d rows", c, both.Rows())
		}
	}
}
