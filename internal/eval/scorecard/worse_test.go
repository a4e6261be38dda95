package scorecard

import (
	"testing"

	"choir.example/internal/data/schemas"
)

func TestACardIsClearlyWorseByItsVariance(t *testing.T) {
	for _, c := range []struct {
		auc, stdErr float64
		want        bool
	}{{.15, .02, true}, {.15, .1, false}, {.47, .001, false}, {.85, .02, false}} {
		card := Card{Weight: 1, Folds: 20, Model: Pair{c.auc}, Baselines: []Pair{{.5}},
			Variances: []Pair{{c.stdErr * c.stdErr}}}
		if card.ClearlyWorse(schemas.Boolean, false) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
