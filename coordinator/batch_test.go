package coordinator

import (
	"maps"
	"testing"
	"testing/synctest"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/rounds"
	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
)

// The leader keeps the sums of its own batches separate until the round is cut. It then merges
// exactly what was committed: if a cached sum has the wrong digest, the leader uses the batch's
// blob instead.
func TestOwnBatchesAreMergedAfterTheCut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("n1", "n2", "n3")
		f.submit(testJob(t, 1))
		f.statistics(nodes)
		tasks := f.tasks(nodes)
		want := fedavg.NewSum(fedavg.Shape{Vectors: []int{7}, Evaluations: 1, WeightCap: 1000})
		add := func(i int) {
			t.Helper()
			u := nodes[i].payload(tasks[i], int32(i+1)).Update
			if err := want.Add(&u); err != nil {
				t.Fatal(err)
			}
			nodes[i].answer("c1", tasks[i], int32(i+1))
		}
		add(0)
		add(1)
		made, key := &f.member("c1").rounds.PartialSums, attempt.Of(tasks[0].Key)
		// Receipts come from the applied log, so they arrive slightly before the sums are cached.
		own := map[state.Digest]rounds.PartialSum{}
		f.eventually("two sums are kept", func() bool {
			maps.Copy(own, made.Take(key))
			return len(own) == 2
		})
		r := f.round("c1", 1, state.PhaseOpen)
		for _, b := range f.member("c1").rounds.Latest("job", r).Batches {
			p := own[b.ID]
			if sum := updatecodec.PlainSum(p.Sum); p.Digest != b.Sum || sum.Count != 1 ||
				sum.Digest() != b.Sum {
				t.Errorf("batch %v: %d updates with digest %v, committed is %v", b.ID, sum.Count, p.Digest,
					b.Sum)
			}
		}
		wrong := true
		for id, p := range own {
			if wrong {
				updatecodec.PlainSum(p.Sum).Vectors[0][0]++
				p.Digest, wrong = updatecodec.PlainSum(p.Sum).Digest(), false
			}
			made.Add(key, id, p)
		}
		add(2)
		if r := f.round("c1", 1, state.PhaseClosed); r.Sum != want.Digest() {
			t.Errorf("closed with %v, the sum of the updates is %x", r.Sum, want.Digest())
		}
	})
}
