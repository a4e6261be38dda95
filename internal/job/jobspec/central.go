package jobspec

import (
	"choir.example/internal/config/setting"
	"choir.example/internal/job/mechanism"
	choirv1 "choir.example/proto/choir/v1"
)

// Central reports whether the job has protect: node. The sizes and timings of its updates depend on
// rows and get no noise, so they must not be published.
func (d Declared) Central() bool { return mechanism.Central(d.Privacy) }

// checkCentral rejects the settings of rounds that protect: node does not support.
func (j Job) checkCentral(spec *choirv1.JobSpec) error {
	switch {
	case !j.Declared.Central():
	case j.Schema == nil:
		return setting.Errorf("schema", " is missing, but protect: node needs one")
	case spec.MinimumExamples > 0:
		return mechanism.NotCentral("minimum_examples", "participation must not depend on rows")
	case spec.Goal == 0 && !j.Counts(1):
		return setting.Errorf("goal", " is 0, but protect: node divides each sum by it; set the "+
			"number of devices in a round")
	}
	return nil
}
