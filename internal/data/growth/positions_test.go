package growth

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestPositionsAgreeWithASearch(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var p positions
	var list []string
	for range 5000 {
		word := fmt.Sprint(rng.IntN(1000))
		want := slices.Index(list, word)
		if got := p.find(list, word); got != want {
			t.Fatalf("%s is at %d, want %d", word, got, want)
		}
		if want < 0 {
			list = append(list, word)
			p.add(list, len(list)-1)
		} else if rng.IntN(4) == 0 { // a row is rolled back
			list = list[:len(list)-1]
		}
	}
}
