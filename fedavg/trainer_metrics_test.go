package fedavg

import (
	"bytes"
	"reflect"
	"testing"

	"choir.example/internal/job/trainermetrics"
	"choir.example/model"
)

func TestTrainersMetricsTravelAndAddUp(t *testing.T) {
	p := smallPayload()
	p.Scalars, p.Evaluations = nil, []model.Evaluation{{}}
	p.Evaluations[0].Reported, _ = trainermetrics.Of(map[string]any{"a": -.5, "b": 3e9}, "", 7)
	shape := shapeOf(&p.Update)
	checkText(t, "unasked", p.Check(shape), "the update contains trainer metrics, which this job "+
		"does not use")
	shape.Reported = true
	b := p.Encode()
	if got, err := DecodePayload(b); err != nil || !reflect.DeepEqual(got, p) {
		t.Fatalf("got %+v, %v", got, err)
	}
	sum := NewSum(shape)
	_, err := sum.AddFrom(shape, bytes.NewReader(b), int64(len(b)))
	must(t, err)
	b = sum.Encode()
	must(t, sum.MergeFrom(bytes.NewReader(b), int64(len(b))))
	if m := sum.Evaluations[0].Reported[0]; m.Nodes != 2 || m.Millionths() != -500_000 {
		t.Errorf("%+v", m)
	}
	p.Evaluations[0].Reported[0].Nodes = 2
	checkText(t, "for two nodes", p.Check(shape), "evaluation 0: metric a: its sums are out of range")
}
