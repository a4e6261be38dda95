package importer

import (
	"errors"
	"testing"

	"choir.example/model/internal/data"
)

func TestProbabilitiesAreNotTakenForLogits(t *testing.T) {
	for name, c := range map[string]struct {
		end     func(s *sketch, p, q string)
		refused bool
	}{
		"product":    {func(s *sketch, p, q string) { s.op("Mul", p, q) }, true},
		"complement": {func(s *sketch, p, _ string) { s.op("Sub", ones(1), p) }, true},
		"pair": {func(s *sketch, p, _ string) {
			s.op("Concat", s.op("Sub", ones(1), p), p, set{"axis": 1})
		}, true},
		"mean": {func(s *sketch, p, q string) {
			s.op("Div", s.op("Add", p, q), filledWith(2, 1))
		}, true},
		"one sigmoid":    {func(s *sketch, p, _ string) { s.op("Identity", p) }, false},
		"hidden sigmoid": {func(s *sketch, p, _ string) { s.op("MatMul", p, ones(1, 1)) }, false},
		"gate":           {func(s *sketch, p, _ string) { s.op("Mul", p, "x") }, false},
		"difference":     {func(s *sketch, p, q string) { s.op("Sub", p, q) }, false},
	} {
		s := newSketch(1)
		sigmoid := func(weight float32) string {
			return s.op("Sigmoid", s.op("MatMul", "x", filledWith(weight, 1, 1)))
		}
		c.end(s, sigmoid(2), sigmoid(3))
		_, err := ForSchema(s.Graph, labelStatistics(t, data.Column{Kind: data.Boolean}), "")
		if errors.Is(err, errProbabilities) != c.refused || !c.refused && err != nil {
			t.Errorf("%s: %v", name, err)
		}
		number := labelStatistics(t, data.Column{Kind: data.Numeric, Max: 1})
		if _, err := ForSchema(s.Graph, number, ""); errors.Is(err, errProbabilities) {
			t.Errorf("%s, as a number: %v", name, err)
		}
	}
}
