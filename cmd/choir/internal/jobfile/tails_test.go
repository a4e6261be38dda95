package jobfile

import (
	"io"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	"google.golang.org/protobuf/proto"
)

func TestWhichNewJobsGetTailThresholds(t *testing.T) {
	olderNode := federation{protocol: protocol.Current, older: 1}
	released := func(inputs string) federation {
		return federation{protocol: protocol.Current,
			release: &fedavg.Settings{Architecture: model.Architecture{Name: "trees"}, Inputs: inputs}}
	}
	for _, c := range []struct {
		keys         string
		to           federation
		inputs, note string
	}{
		{"", current, "tail-bins", ""},
		{"privacy: {updates: masked}", current, "tail-bins", ""},
		{"inputs: bins", current, "bins", ""},
		{"protocol: 5", current, "", ""},
		{"", federation{protocol: protocol.V5}, "", "will use inputs: bins"},
		{"", olderNode, "", "will use inputs: bins"},
		{"inputs: tail-bins", olderNode, "tail-bins", "tail-bins requires protocol version 6"},
		{"start: j", released(""), "", ""},
		{"start: j", released("tail-bins"), "tail-bins", ""},
	} {
		s, settings, note := submitted(t, boosted+c.keys, c.to)
		if settings.Inputs != c.inputs || !strings.Contains(note, c.note) ||
			jobspec.StopRule(s.Spec).LossFirst != (c.inputs == "tail-bins") ||
			protocol.TailThresholds.In(s.Spec.Protocol) != (c.inputs == "tail-bins") {
			t.Errorf("%+v: inputs %q in protocol %d: %s", c, settings.Inputs, s.Spec.Protocol, note)
		}
	}
}

func TestAnUpdateKeepsTheBins(t *testing.T) {
	older := federation{protocol: protocol.V5}
	for _, c := range []struct {
		then, now             federation
		before, after, inputs string
	}{
		{older, current, boosted, boosted, ""},
		{current, current, boosted, boosted, "tail-bins"},
		{older, current, boosted, boosted + "inputs: tail-bins", "tail-bins"},
		{older, current, logistic, boosted, "tail-bins"},
		{older, older, logistic, boosted, ""},
	} {
		present, _, _ := submitted(t, c.before, c.then)
		s, err := Read(jobFile(t, c.after), Overrides{}, io.Discard)
		if err == nil {
			err = s.NegotiateUpdate(t.Context(), c.now, present.Spec, io.Discard)
		}
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		got, err := jobspec.Settings(s.Spec)
		if err != nil || got.Inputs != c.inputs ||
			proto.Equal(s.Spec, present.Spec) != (c.before == c.after) {
			t.Errorf("%+v: from %s to %s: %v", c, present.Spec.Algorithm, s.Spec.Algorithm, err)
		}
	}
}
