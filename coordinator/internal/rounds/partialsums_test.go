package rounds

import (
	"testing"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// The partial sums of an attempt are cached by batch, up to a size limit, until they are taken or
// another attempt starts.
func TestPartialsAreBounded(t *testing.T) {
	const half = maxPartialSumBytes / 16 // number of coordinates that fill half of the cache
	p := PartialSums{byJob: map[string]*attemptPartials{}, limit: maxPartialSumBytes}
	first, second := attempt.Of(&choirv1.RoundKey{Job: "a", Round: 1, Attempt: 1}),
		attempt.Of(&choirv1.RoundKey{Job: "a", Round: 1, Attempt: 2})
	adder := updatecodec.Plain(fedavg.Shape{Vectors: []int{half}})
	sum := adder.NewSum()
	for i := range byte(3) {
		p.Add(first, state.Digest{i}, PartialSum{Sum: sum, bytes: 8 * half})
		p.Add(first, state.Digest{i}, PartialSum{Sum: sum, bytes: 8 * half})
	}
	if n := len(p.byJob["a"].batches); n != 2 || p.byJob["a"].bytes != maxPartialSumBytes {
		t.Errorf("%d batches, %d bytes", n, p.byJob["a"].bytes)
	}
	if p.empty(first, adder) != sum || len(p.byJob["a"].batches) != 1 {
		t.Error("a third sum was made, for which there is no room")
	}
	p.Add(second, state.Digest{9}, PartialSum{Sum: sum})
	if p.Take(first) != nil {
		t.Error("an older attempt is still there")
	}
	if got := p.Take(second); len(got) != 1 || p.Take(second) != nil {
		t.Errorf("took %d, and again", len(got))
	}
}
