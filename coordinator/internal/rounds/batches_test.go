package rounds

import (
	"testing"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/internal/leaf/canon"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Sums of one attempt are kept by batch, within bounds, and until they are taken or another attempt
// begins.
func TestPartialsAreBounded(t *testing.T) {
	const half = partialBytes / 16 // coordinates that take half of the room
	p := PartialSums{byJob: map[string]*attemptPartials{}}
	first, second := AttemptOf(&choirv1.RoundKey{Job: "a", Round: 1, Attempt: 1}),
		AttemptOf(&choirv1.RoundKey{Job: "a", Round: 1, Attempt: 2})
	sum := encoding.Plain(fedavg.Shape{Vectors: []int{half}}).NewSum()
	for i := range byte(3) {
		p.Add(first, state.Digest{i}, PartialSum{Sum: sum})
		p.Add(first, state.Digest{i}, PartialSum{Sum: sum})
	}
	if n := len(p.byJob["a"].batches); n != 2 || p.byJob["a"].bytes != partialBytes {
		t.Errorf("%d batches, %d bytes", n, p.byJob["a"].bytes)
	}
	p.Add(second, state.Digest{9}, PartialSum{Sum: sum})
	if p.Take(first) != nil {
		t.Error("an older attempt is still there")
	}
	if got := p.Take(second); len(got) != 1 || p.Take(second) != nil {
		t.Errorf("took %d, and again", len(got))
	}
}

// However much smaller they are, envelopes that one of the voters cannot open do not stand in a
// batch: their sum does.
func TestBatchIsOpenToAllVoters(t *testing.T) {
	key, err := seal.NewEpochKey(1)
	if err != nil {
		t.Fatal(err)
	}
	for _, open := range []bool{true, false} {
		u := &VerifiedUpdate{envelope: []byte{1}, Payload: &encoding.Payload{},
			SealedTo: func([]string) bool { return open }}
		body, err := encodeBatch([]*VerifiedUpdate{u}, make([]byte, 1000), []string{key.Recipient()})
		if err != nil {
			t.Fatal(err)
		}
		want := uint64(batchPartial)
		if open {
			want = batchEnvelopes
		}
		if form := canon.NewReader(body).Uint(); form != want {
			t.Errorf("sealed to all voters %v: form %d, want %d", open, form, want)
		}
		if body, err = encodeEach([]*VerifiedUpdate{u}, []string{key.Recipient()}); err != nil {
			t.Fatal(err)
		}
		if want = batchPayloads; open {
			want = batchEnvelopes
		}
		if form := canon.NewReader(body).Uint(); form != want {
			t.Errorf("one by one, sealed to all voters %v: form %d, want %d", open, form, want)
		}
	}
}
