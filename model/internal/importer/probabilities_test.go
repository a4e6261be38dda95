package importer

import (
	"errors"
	"math"
	"testing"

	"choir.example/internal/data/schemas"
)

func sigmoid(x float64) float64 { return 1 / (1 + math.Exp(-x)) }

// The graphs output functions of p = sigmoid(2x) and q = sigmoid(3x).
func TestProbabilitiesAreServedAsTheyAre(t *testing.T) {
	const x = -1.5
	p, q := sigmoid(2*x), sigmoid(3*x)
	pair := func(s *sketch, a, b string) string { return s.op("Concat", a, b, set{"axis": 1}) }
	exp := func(s *sketch, weight float32) string {
		return s.op("Exp", s.op("Mul", "x", filledWith(weight)))
	}
	for name, c := range map[string]struct {
		end  func(s *sketch, p, q string)
		want any // the probability of the class true, or an error
	}{
		"product":    {func(s *sketch, p, q string) { s.op("Mul", p, q) }, p * q},
		"complement": {func(s *sketch, p, _ string) { s.op("Sub", ones(1), p) }, 1 - p},
		"pair":       {func(s *sketch, p, _ string) { pair(s, s.op("Sub", ones(1), p), p) }, p},
		"mean": {func(s *sketch, p, q string) {
			s.op("Div", s.op("Add", p, q), filledWith(2, 1))
		}, (p + q) / 2},
		"clipped": {func(s *sketch, p, _ string) {
			s.op("Clip", p, filledWith(.25), filledWith(.9))
		}, .25},
		"zero": {func(s *sketch, _, _ string) { s.op("Clip", "x", filledWith(0), ones()) }, 0.},
		"exp of log-softmax": {func(s *sketch, p, q string) {
			s.op("Exp", s.op("LogSoftmax", pair(s, p, q)))
		}, sigmoid(q - p)},
		"part of a softmax": {func(s *sketch, p, q string) {
			s.op("Gather", s.op("Softmax", pair(s, p, q)), listOf(0), set{"axis": 1})
		}, sigmoid(p - q)},
		"written sigmoid": {func(s *sketch, _, _ string) {
			s.op("Reciprocal", s.op("Add", exp(s, -2), ones()))
		}, p},
		"written softmax": {func(s *sketch, _, _ string) {
			e := pair(s, exp(s, 1), exp(s, 3))
			s.op("Div", e, s.op("ReduceSum", e, listOf(1)))
		}, p},
		"two events": {func(s *sketch, p, q string) { pair(s, p, s.op("Mul", p, q)) }, errProbabilities},
		"logarithm":  {func(s *sketch, p, _ string) { s.op("Log", p) }, errAmbiguousOutputs},
		"odds": {func(s *sketch, _, _ string) {
			s.op("Div", exp(s, 2), s.op("Add", exp(s, 2), ones()))
		}, errAmbiguousOutputs},

		"one sigmoid":    {func(s *sketch, p, _ string) { s.op("Identity", p) }, p},
		"hidden sigmoid": {func(s *sketch, p, _ string) { s.op("MatMul", p, ones(1, 1)) }, sigmoid(p)},
		"gate":           {func(s *sketch, p, _ string) { s.op("Mul", p, "x") }, sigmoid(p * x)},
		"difference":     {func(s *sketch, p, q string) { s.op("Sub", p, q) }, sigmoid(p - q)},
	} {
		s := newSketch(1)
		probability := func(weight float32) string {
			return s.op("Sigmoid", s.op("MatMul", "x", filledWith(weight, 1, 1)))
		}
		c.end(s, probability(2), probability(3))
		r, err := ForSchema(s.Graph, labelStatistics(t, schemas.Column{Kind: schemas.Boolean}), "")
		if want, _ := c.want.(error); !errors.Is(err, want) {
			t.Errorf("%s: error %v, want %v", name, err, want)
		} else if err == nil {
			r.Removed = "sigmoid"
			if got := predict(t, r, []float32{x}); !(math.Abs(got[0]-c.want.(float64)) < 1e-6) {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		}
		number := labelStatistics(t, schemas.Column{Kind: schemas.Numeric, Max: 1})
		if _, err := ForSchema(s.Graph, number, ""); errors.Is(err, errProbabilities) ||
			errors.Is(err, errAmbiguousOutputs) {
			t.Errorf("%s, as a number: %v", name, err)
		}
	}
}

func TestProbabilitiesOfClassesAreServedAsTheyAre(t *testing.T) {
	s := newSketch(1)
	p := s.op("Sigmoid", s.op("MatMul", "x", ones(1, 1)))
	rest := s.op("Mul", s.op("Sub", ones(), p), filledWith(.5))
	s.op("Concat", rest, p, rest, set{"axis": 1})
	label := schemas.Column{Kind: schemas.Category, Categories: []string{"a", "b", "c"}}
	r, err := ForSchema(s.Graph, labelStatistics(t, label), "")
	if err != nil {
		t.Fatal(err)
	}
	r.Removed = "softmax"
	want := []float64{sigmoid(-2) / 2, sigmoid(2), sigmoid(-2) / 2, 0, 1, 0}
	if got := predict(t, r, []float32{2, 50}); !(distance(got, want) < 1e-6) {
		t.Errorf("%v, want %v", got, want)
	}
}
