package schemas

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
)

func TestSplitDateFollowsItsPattern(t *testing.T) {
	pattern := regexp.MustCompile(`^(\d{1,2})([./-])(\d{1,2})[./-](\d{4}|\d\d)(?:,? (.+))?$`)
	numbers := []string{"", "4", "04", "123", "2026", "20261", "x"}
	signs := []string{".", "/", "-", " "}
	ends := []string{"", "", " ", ",", ", ", " 4:30", ", 4:30 PM", ",,  4", "  4", "T4", " a\nb", "\n"}
	r := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		text := ""
		for _, from := range [][]string{numbers, signs, numbers, signs, numbers, ends} {
			text += from[r.IntN(len(from))]
		}
		want := pattern.FindStringSubmatch(text)
		if got, ok := splitDate(text); ok != (want != nil) || ok && !slices.Equal(got[:], want) {
			t.Fatalf("%q: %q, %v; want %q", text, got, ok, want)
		}
	}
}
