package jobspec_test

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
)

// Complete sets, the remaining nodes of a broken set, and new nodes are all sampled with about the
// same probability.
func TestCohortsPartNoSet(t *testing.T) {
	letters := func(s string) []string { return strings.Split(s, "") }
	sets := jobspec.Sets{Fixed: [][]string{letters("abc"), letters("defg"), letters("hij")},
		Former: [][]string{letters("klm"), letters("anz")}, MinSize: 3}
	free, drawn := letters("abcdefghiklmnopqrs"), map[string]int{}
	for seed := range uint64(1000) {
		cohort := sets.Sample(seed, free, 6, 99)
		text := strings.Join(cohort, "")
		for _, set := range []string{"abc", "defg", "klm"} {
			if strings.ContainsAny(text, set) != strings.Contains(text, set) {
				t.Fatalf("seed %d parts %s: %s", seed, set, text)
			}
		}
		if n := len(cohort); n < 6 || n > 9 || len(slices.Compact(cohort)) != n {
			t.Fatalf("seed %d draws %s", seed, text)
		}
		for _, node := range cohort {
			drawn[node]++
		}
	}
	for _, node := range free {
		if n := drawn[node]; n < 300 || n > 460 {
			t.Errorf("node %s is in %d of 1000 cohorts", node, n)
		}
	}
}
