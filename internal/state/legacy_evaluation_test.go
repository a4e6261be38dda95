package state

import (
	"testing"

	"choir.example/internal/state/legacyrules"
	"choir.example/model/task"
)

// The expected results are computed by hand. AUC decides if it is available. Multiclass evaluations
// have no histograms, and if the examples have only one class, the loss decides. Sums of losses are
// in units of 2^-20.
func TestBetter(t *testing.T) {
	bins := []int64{1}
	for _, c := range []struct {
		name    string
		classes int
		e, than Evaluation
		want    bool
	}{
		{"first", 1, Evaluation{Examples: 1}, Evaluation{}, true},
		{"not measured", 1, Evaluation{}, Evaluation{}, false},
		{"AUC", 1, Evaluation{Examples: 9, AUC: 700_001, Loss: 9, Positives: bins},
			Evaluation{Examples: 9, AUC: 700_000, Loss: 1}, true},
		{"same AUC", 1, Evaluation{Examples: 9, AUC: 7, Correct: 9, Positives: bins},
			Evaluation{Examples: 9, AUC: 7}, false},
		{"accuracy of 2/3 and 3/5", 3, Evaluation{Examples: 3, Correct: 2},
			Evaluation{Examples: 5, Correct: 3}, true},
		{"accuracy of 2/3 and 4/6", 3, Evaluation{Examples: 3, Correct: 2},
			Evaluation{Examples: 6, Correct: 4}, false},
		{"loss of 1/2 and 2/3", 1, Evaluation{Examples: 2, Loss: 1 << 20, Positives: bins},
			Evaluation{Examples: 3, Loss: 2 << 20}, true},
		{"loss of 2/3 and 1/2", 1, Evaluation{Examples: 3, Loss: 2 << 20, Positives: bins},
			Evaluation{Examples: 2, Loss: 1 << 20}, false},
	} {
		if got := c.e.Better(task.ForClasses(c.classes), c.than); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

// With 300 positives among 1,000 rows, an AUC of 0.57 is within four standard errors of 0.5.
func TestRoundsBeforeProtocol5TrustAnyAUC(t *testing.T) {
	modest := legacyrules.Point{Examples: 1000, Rarest: 300, Values: []int64{510_000}, Loss: 610_000}
	lucky := legacyrules.Point{Examples: 1000, Rarest: 300, Values: []int64{570_000}, Loss: 650_000}
	for _, trusts := range []bool{false, true} {
		rule := legacyrules.Rule{Patience: 2, MinGain: 1000, TrustsAnyAUC: trusts}
		if got := rule.Better(task.ForClasses(1), lucky, modest); got != trusts {
			t.Errorf("trusts any AUC: %v; the lucky model is better: %v", trusts, got)
		}
	}
}
