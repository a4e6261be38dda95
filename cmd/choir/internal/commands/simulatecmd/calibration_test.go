package simulatecmd

import (
	"strings"
	"testing"

	"choir.example/internal/eval"
)

func TestMiscalibratedMeanWarns(t *testing.T) {
	for ratio, warns := range map[float64]bool{.23: true, .9: false, 1.1: false, 1.3: true} {
		var out strings.Builder
		printCalibration(&out, map[string]float64{eval.MeanRatioKey: ratio})
		if strings.Contains(out.String(), "warning: the mean prediction") != warns {
			t.Errorf("ratio %v: %s", ratio, &out)
		}
	}
}
