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
		graph  []int64
		schema []string
		steps  []step
		want   string
	}{
		{[]int64{101, 205, 310}, []string{"205", "101"}, nil, "[1 0 -1]"},
		{[]int64{1, 2, 3}, []string{"1", "2", "3"}, []step{{op: truncate}}, "[0 1 2]"},
		{[]int64{0, 1}, []string{"101", "205"}, nil, "[]"},
		{[]int64{0, 1}, []string{"1", "0"}, nil, "[]"},
		{[]int64{1, 2}, []string{"1", "2"}, []step{{"Add", 1}}, "[]"},
	} {
		codes := codesOfNumbers(c.graph, feature{steps: c.steps}, Column{Categories: c.schema})
		if got := fmt.Sprint(codes); got != c.want {
			t.Errorf("%v for the categories %q: %s, want %s", c.graph, c.schema, got, c.want)
		}
	}
}
