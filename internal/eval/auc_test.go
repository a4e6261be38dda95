package eval

import (
	"math"
	"testing"
)

func checkClose(t *testing.T, what string, got, want, tolerance float64) {
	t.Helper()
	if !(math.Abs(got-want) <= tolerance*math.Abs(want)) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// Eight predicted probabilities with two ties, and their labels.
var (
	probabilities = []float32{.9, .8, .8, .6, .4, .3, .3, .1}
	labels        = []float32{1, 0, 1, 1, 0, 1, 0, 0}
)

func logitsOf(probabilities []float32) (logits []float32) {
	for _, p := range probabilities {
		logits = append(logits, float32(math.Log(float64(p/(1-p)))))
	}
	return logits
}

// The expected values are from sklearn.metrics.
func TestMetricsMatchScikitLearn(t *testing.T) {
	z := logitsOf(probabilities)
	for name, c := range map[string]struct{ got, want float64 }{
		"AUC":               {AUC(z, labels), .75},
		"binned AUC":        {Measure(z, 1, labels).AUC(), .75},
		"average precision": {AveragePrecision(z, labels), .7470238095238095},
		"log loss":          {LogLoss(z, 1, labels), .5782001863575766},
		"F1":                {F1(z, 1, labels), .75},
		"accuracy":          {Accuracy(z, 1, labels), .75},
		"RMSE":              {RMSE(probabilities, labels), .4472135954999579},
		"MAE":               {MAE(probabilities, labels), .375},
	} {
		checkClose(t, name, c.got, c.want, 1e-6)
	}
}

func TestAUCKeepsThePrecisionOfFloat64(t *testing.T) {
	if got := AUC([]float64{.5, .5 + 1e-12}, []float64{0, 1}); got != 1 {
		t.Errorf("AUC %v, want 1", got)
	}
}

func TestAUCOfOneClassIsNaN(t *testing.T) {
	for _, y := range [][]float32{{1, 1}, {0, 0}, nil} {
		if got := AUC([]float32{1, 2}[:len(y)], y); !math.IsNaN(got) {
			t.Errorf("labels %v: AUC %v", y, got)
		}
	}
}

// One positive among three rows gives an AUC of 0, 1/2 or 1 with equal probability.
func TestChanceAUCStdErr(t *testing.T) {
	checkClose(t, "standard error", ChanceAUCStdErr(1, 2), math.Sqrt(1./6), 1e-15)
}
