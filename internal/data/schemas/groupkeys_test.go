package schemas

import (
	"math"
	"slices"
	"testing"
)

func TestGroupCounterNumbersGroupsInOrderOfAppearance(t *testing.T) {
	none := math.NaN()
	rows := []Row{{7, 1, 0}, {none, none, 0}, {7, 2, 0}, {7, 1, 1}, {none, none, 0}}
	for role, want := range map[string][]int{"group": {0, 1, 2, 0, 3}, "key": {0, 1, 2, 3, 4}} {
		s, err := ParseSchema([]byte(`{"name":"t","unit":"row","label":"y","columns":[
			{"name":"order","kind":"key","` + role + `":true},{"name":"y","kind":"boolean"},
			{"name":"x","kind":"boolean"}]}`))
		if err != nil {
			t.Fatal(err)
		}
		groups := NewGroupCounter(s)
		var got []int
		for _, row := range rows {
			got = append(got, groups.Add(row))
		}
		if !slices.Equal(got, want) || groups.Count() != slices.Max(want)+1 {
			t.Errorf("%s: numbers %v and %d groups, want %v", role, got, groups.Count(), want)
		}
	}
}
