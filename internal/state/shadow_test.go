package state

import (
	"testing"

	"choir.example/internal/job/shadow"
)

// The shadows are 1, 2, 1 again, 3 and 4. A coordinator may be ahead of the node's task.
func TestDifferencesBetweenShadows(t *testing.T) {
	s := Shadow{Blob: Digest{4}}
	for i, from := range []byte{1, 2, 1, 3} {
		s.Chain = append(s.Chain, Difference{From: Digest{from}, Blob: Digest{'a' + byte(i)}})
	}
	for _, c := range []struct {
		from, to byte
		want     string
	}{{3, 4, "d"}, {1, 4, "cd"}, {2, 4, "bcd"}, {2, 3, "bc"}, {1, 2, "a"}, {3, 2, ""}, {4, 4, ""},
		{9, 4, ""}, {1, 9, ""}} {
		got := ""
		for _, d := range s.Between(Digest{c.from}, Digest{c.to}) {
			got += string(d.Blob[:1])
		}
		if got != c.want {
			t.Errorf("%q, want %+v", got, c)
		}
	}
}

func TestChainOfTinyDifferencesIsBounded(t *testing.T) {
	var chain []Difference
	for i := range 3 * shadow.MaxChain {
		chain = smallerThanFile(append(chain, Difference{From: Digest{byte(i)}, Bytes: 9}), 1<<30)
	}
	if len(chain) != shadow.MaxChain || chain[len(chain)-1].From != (Digest{127}) {
		t.Errorf("%d differences", len(chain))
	}
}
