package training

import (
	"bytes"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol"
	"choir.example/node/internal/fedtest"
)

// Coordinators before protocol 3 read coordinates only in whole bytes.
func TestBitsArePackedFromProtocol3On(t *testing.T) {
	t.Parallel()
	w := newTestTrainer(t, "node-01", 30, 10)
	sent := func(version uint32) (payload []byte) {
		task := w.task(fedtest.WithSettings(func(s *fedavg.Settings) {
			s.Compression = fedavg.Compression{Bits: 4, Range: .1}
		}))
		task.Protocol = version
		if err := w.Trainer.Work(t.Context(), NewTask(task),
			func(u *fedavg.Update, e updatecodec.Encoding) (err error) {
				payload, err = e.Encode(fedavg.Header{}, u)
				return err
			}); err != nil {
			t.Fatal(err)
		}
		return payload
	}
	old, packed := sent(protocol.V2), sent(protocol.V3)
	p, err := fedavg.DecodePayload(packed)
	if err != nil || p.Bits != 4 || len(packed) >= len(old) {
		t.Fatalf("%d bytes with protocol 3, %d with protocol 2: %v", len(packed), len(old), err)
	}
	p.Bits = 0
	if old[0] > 5 || !bytes.Equal(old, p.Encode()) {
		t.Errorf("protocol 2 gets version %d, or other numbers", old[0])
	}
}
