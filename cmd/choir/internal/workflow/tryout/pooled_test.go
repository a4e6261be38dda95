package tryout

import (
	"errors"
	"slices"
	"testing"
)

func TestAModelWhosePooledTrainingFailsIsNotSelected(t *testing.T) {
	for _, broken := range [][]string{nil, {"network"}, {"trees"}, {"trees", "network"}} {
		r := &Result{Models: []*Model{{Name: "network"}, {Name: "trees"}}}
		var trained, failed []string
		r.selectBest("trees", func(name string, _ error) { failed = append(failed, name) },
			func(m *Model) error {
				trained = append(trained, m.Name)
				if slices.Contains(broken, m.Name) {
					return errors.New("diverged")
				}
				return nil
			})
		wantBest := "trees"
		wantTrained := []string{"trees"}
		var wantFailed []string
		if slices.Contains(broken, "trees") {
			wantBest = "network"
			wantTrained = []string{"trees", "network"}
			wantFailed = broken
		}
		if len(broken) == 2 {
			wantBest = ""
		}
		if r.Best != wantBest || (r.BestModel == nil) != (wantBest == "") ||
			!slices.Equal(trained, wantTrained) || !slices.Equal(failed, wantFailed) ||
			len(r.Models) != 2-len(failed) {
			t.Errorf("%v broken: best %q, trained %v, failed %v", broken, r.Best, trained, failed)
		}
	}
}
