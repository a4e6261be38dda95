package traincmd

import (
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/workflow/central"
)

// The validation metrics are printed after an epoch, but at most every two seconds.
func TestProgressPrintsValidationMetrics(t *testing.T) {
	var out strings.Builder
	p := &progress{w: &out, epochs: 3, start: time.Now().Add(-time.Minute)}
	validate := func() (central.Metrics, error) {
		return central.Metrics{{Name: "accuracy", Value: .5}, {Name: "auc", Value: .75}}, nil
	}
	for i := range 12 {
		p.step(central.Step{Epoch: i / 5, Index: i % 5, PerEpoch: 5, Validate: validate})
	}
	if got := out.String(); got != "epoch 1 of 3, 60 s: validation accuracy 0.500, auc 0.750\n" {
		t.Errorf("printed %q", got)
	}
}
