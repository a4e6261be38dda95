package classic

import (
	"fmt"
	"testing"
)

func TestGapsThatAnEncoderHasLearntAreMissingValues(t *testing.T) {
	for _, c := range []struct {
		graph, schema []string
		want          string
	}{
		{[]string{"web", "", "fax"}, []string{"app", "web"}, "[1 NaN -1]"},
		{[]string{"app", "nan"}, []string{"app", "web"}, "[0 NaN]"},
		{[]string{"app", "None", "nan"}, []string{"app", "web"}, "[0 -1 NaN]"},
		{[]string{"app", "None"}, []string{"app", "None"}, "[0 1]"},
	} {
		codes, err := codesOf(c.graph, Column{Categories: c.schema})
		if got := fmt.Sprint(codes); got != c.want || err != nil {
			t.Errorf("%q for the categories %q: %s, %v; want %s", c.graph, c.schema, got, err, c.want)
		}
	}
}

func TestAnEncodersNumbersNameCategoriesIfTheyAreNoPlaces(t *testing.T) {
	for _, c := range []struct {
		graph  []float64
		schema []string
		steps  []step
		want   string
	}{
		{[]float64{101, 205, 310}, []string{"205", "101"}, nil, "[1 0 -1]"},
		{[]float64{1, 2, 3}, []string{"1", "2", "3"}, []step{{op: opTruncate}}, "[0 1 2 -1]"},
		{toFloat64s([]float32{.1, 2.3, 5}), []string{"5", "0.1", "2.3"}, nil, "[2 0 1 -1]"},
		{toFloat64s([]float32{.25, .5}), []string{"0.5", "0.25"}, nil, "[1 0 -1]"},
		{[]float64{0, 1}, []string{"101", "205"}, nil, "[0 1 -1]"},
		{[]float64{0, 1}, []string{"1", "0"}, nil, "[0 1 -1]"},
		{[]float64{1, 2}, []string{"2", "1"}, []step{{"Add", 1}}, "[0 1 -1]"},
		{[]float64{101, 205}, []string{"205.0", "101.0"}, []step{{opImpute, 205}}, "[1 0 1]"},
	} {
		codes := feature{steps: c.steps}.numberKeyIndices(c.graph, Column{Categories: c.schema})
		if got := fmt.Sprint(codes); got != c.want {
			t.Errorf("%v for the categories %q: %s, want %s", c.graph, c.schema, got, c.want)
		}
	}
}
