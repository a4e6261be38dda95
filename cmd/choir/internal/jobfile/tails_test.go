package jobfile

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
)

func TestWhichNewJobsGetTailThresholds(t *testing.T) {
	released := func(inputs string) federation {
		return federation{
			release: &fedavg.Settings{Architecture: model.Architecture{Name: "trees"}, Inputs: inputs}}
	}
	for _, c := range []struct {
		keys   string
		to     federation
		inputs string
	}{
		{"", current, "tail-bins"},
		{"privacy: {updates: masked}", current, "tail-bins"},
		{"inputs: bins", current, "bins"},
		{"start: j", released(""), ""},
		{"start: j", released("tail-bins"), "tail-bins"},
	} {
		s, settings, note := submitted(t, boosted+c.keys, c.to)
		if settings.Inputs != c.inputs ||
			jobspec.StopRule(s.Spec).LossFirst != (c.inputs == "tail-bins") {
			t.Errorf("%+v: inputs %q in protocol %d: %s", c, settings.Inputs, s.Spec.Protocol, note)
		}
	}
}
