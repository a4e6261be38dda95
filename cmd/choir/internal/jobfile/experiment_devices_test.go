package jobfile

import (
	"strings"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/simulate"
)

func TestDeviceExperimentAsAJob(t *testing.T) {
	schema, _, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ updates, strategy, refusal string }{
		{"", "", "must name its protection"}, {"plain", "feddyn", "may never return"},
		{"plain", "", ""}, {"masked", "", ""},
	} {
		x := simulate.Experiment{Name: "app", Population: "devices"}
		x.Privacy.Updates, x.Strategy.Name = c.updates, c.strategy
		d, err := experimentToJob(&x)
		if err != nil {
			t.Fatal(err)
		}
		d.Model = "app"
		spec, err := d.Complete(job.Basis{Schema: schema, Codec: true}).Spec(schema)
		if err == nil {
			_, err = jobspec.Parse(spec, nil)
		}
		switch {
		case (err == nil) != (c.refusal == ""), err != nil && !strings.Contains(err.Error(), c.refusal):
			t.Errorf("%+v: %v", c, err)
		case err == nil && (spec.Goal != 20 || jobspec.ReleasesBest(spec) ||
			(spec.Patience == 0) != (c.updates == "masked")):
			t.Errorf("%+v: goal %d, patience %d, release %q", c, spec.Goal, spec.Patience, spec.Release)
		}
	}
}
