package training

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/node/internal/fedtest"
)

func TestBitsArePacked(t *testing.T) {
	t.Parallel()
	w := newTestTrainer(t, "node-01", 30, 10)
	task := w.task(fedtest.WithSettings(func(s *fedavg.Settings) {
		s.Compression = fedavg.Compression{Bits: 4, Range: .1}
	}))
	var payload []byte
	encode := func(u *fedavg.Update, e updatecodec.Encoding) (err error) {
		payload, err = e.Encode(fedavg.Header{}, u)
		return err
	}
	if err := w.Trainer.Work(t.Context(), NewTask(task), encode); err != nil {
		t.Fatal(err)
	}
	if p := fedtest.Must(fedavg.DecodePayload(payload)); p.Bits != 4 {
		t.Errorf("%d bits per coordinate, want 4", p.Bits)
	}
}
