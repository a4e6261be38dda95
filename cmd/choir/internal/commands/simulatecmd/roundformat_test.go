package simulatecmd

import (
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
)

func TestProgressHasAnAccuracyOnlyForClasses(t *testing.T) {
	tier.Long.Require(t)
	for name, want := range map[string]string{
		"quick": "accuracy 0.500, loss 0.250", "delivery-by-zone": "metrics are shown at the end",
	} {
		b, _ := simulate.BuiltinNamed(name)
		f := roundFormatter{b.Experiment, &dataset.Loader{}}
		f.experiment.Seeds = []uint64{0}
		if got := f.text(simulate.Point{Accuracy: .5, Loss: .25}); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
