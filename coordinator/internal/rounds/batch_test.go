package rounds

import (
	"bytes"
	"testing"

	"choir.example/coordinator/internal/intake"
	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// If any voter cannot decrypt the envelopes, the batch stores their sum instead, even if the
// envelopes are much smaller.
func TestBatchIsOpenToAllVoters(t *testing.T) {
	key, err := seal.NewEpochKey(1)
	if err != nil {
		t.Fatal(err)
	}
	sum := updatecodec.Plain(fedavg.Shape{Vectors: []int{1000}}).NewSum()
	_, size := updatecodec.Digest(sum)
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		payload := l.payload(r, "a", l.update(r, 1, 1000))
		stream, h := l.seal(r, "a", payload)
		envelope := stream.Chunks[0]
		adder, err := l.adder(t.Context(), l.Replica.State(), l.job(), r)
		l.must(err)
		u, err := l.intake.Receive(stream, h, "a",
			intake.Round{State: l.Replica.State(), Job: testJob, Round: r, Adder: adder},
			make(intake.Slots, 1))
		l.must(err)
		defer u.Release()
		for _, c := range []struct {
			open, each bool
			form       byte
		}{{true, false, batchEnvelopes}, {false, false, batchPartial}, {true, true, batchEnvelopes},
			{false, true, batchPayloads}} {
			u.SealedTo = func([]string) bool { return c.open }
			var b bytes.Buffer
			body := newBatchBody([]*intake.Update{u}, sum, size, c.each, []string{key.Recipient()})
			if err := body.write(&b); err != nil || int64(b.Len()) > body.maxSize {
				t.Fatalf("%+v: %d bytes of about %d: %v", c, b.Len(), body.maxSize, err)
			}
			// Read the batch as coordinators of versions 1 and 2 do.
			r, want := canon.NewReader(b.Bytes()), envelope
			form, got := r.Uint(), []byte(nil)
			if form == batchEnvelopes && r.Uint() == 1 {
				got = r.Bytes()
			} else {
				got, err = seal.OpenFrom(r.Bytes(), key)
				if c.each {
					want = append([]byte{1}, append(varint(int64(len(payload))), payload...)...)
				} else {
					want = updatecodec.PlainSum(sum).Encode()
				}
			}
			if form != uint64(c.form) || !bytes.Equal(got, want) || r.Close() != nil {
				t.Errorf("%+v: form %d with %d bytes: %v, %v", c, form, len(got), err, r.Close())
			}
		}
	})
}
