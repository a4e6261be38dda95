package shadow

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/safetensors"
)

// Tensors grow, shrink and change in a few places, and the header's length changes with them.
func TestEditsAreExactAndSmall(t *testing.T) {
	rng, bodies := rand.New(rand.NewPCG(1, 2)), map[string][]byte{}
	next := func() []byte {
		var all []safetensors.Tensor
		for _, name := range []string{"leaves", "splits", "state"} {
			b := bodies[name]
			b = b[:max(len(b)-rng.IntN(40), 0)]
			for range 1 + rng.IntN(200) {
				b = append(b, byte(rng.Uint32()))
			}
			b[rng.IntN(len(b))]++
			bodies[name] = b
			all = append(all, safetensors.Tensor{Name: name, DType: "U8", Shape: []int{len(b)}, Body: b})
		}
		return must(safetensors.Encode(strings.Repeat("schema", 1000), all))
	}
	first := next()
	file, chain := first, []byte(nil)
	for round := range MaxChain {
		to := next()
		difference, ok := Edits(file, to)
		if got, err := Apply(file, difference); !ok || err != nil || !bytes.Equal(got, to) ||
			len(difference) > 900 {
			t.Fatalf("round %d: %d bytes give another file, or are too many: %v", round, len(difference),
				err)
		}
		file, chain = to, append(chain, difference...)
	}
	if got, err := Apply(slices.Clone(first), chain); err != nil || !bytes.Equal(got, file) {
		t.Errorf("the chain gives another file: %v", err)
	}
	for _, other := range [][]byte{nil, must(dense(2).Encode())} {
		if _, ok := Edits(other, file); ok {
			t.Errorf("there are edits from another kind of file, of %d bytes", len(other))
		}
	}
}

// A coordinator may send any chain, including one whose edits lengthen the file before a longer
// difference is applied.
func TestDifferenceAfterEditsThatLengthenTheFile(t *testing.T) {
	edits := slices.Concat([]byte{versionEdits, 12, 0, 20}, make([]byte, 20), []byte{0, 0, 0})
	got, err := Apply(fileOf(0), append(edits, differenceOf(1, 1, 2, 3, 4, 5, 6)...))
	if err != nil || !bytes.Equal(got, fileOf(1, 2, 3, 4, 5, 6)) {
		t.Errorf("%v, %v", got, err)
	}
}
