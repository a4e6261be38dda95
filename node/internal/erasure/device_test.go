package erasure

import (
	"context"
	"errors"
	"testing"
	"time"

	"choir.example/internal/rpc/ownerid"
	"choir.example/privacy/audit"
)

func (s *shop) execute(number uint64, id string, within time.Duration, want error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), within)
	defer cancel()
	secret, _ := ownerid.Pack(id)
	if got, err := s.Execute(ctx, &audit.Order{Number: number}, secret); got != "" ||
		!errors.Is(err, want) {
		s.t.Fatal(got, err)
	}
}

func TestDeviceConfirmsAtTheSameTimeWhateverWasErased(t *testing.T) {
	for _, takes := range []time.Duration{0, 2 * time.Second} {
		inShop(t, Config{PerDay: 1}, func(s *shop) {
			s.set(takes, nil)
			s.execute(1, "anna", time.Minute, nil)
			s.execute(2, "bert", time.Minute, nil)
			s.after(0, "", "erase anna at 0s, done 1 at 3s, erase bert at 3s, done 2 at 6s")
		})
	}
}

func TestDeviceFinishesAFailedOrInterruptedErasure(t *testing.T) {
	inShop(t, Config{}, func(s *shop) {
		full := errors.New("the disk is full")
		s.set(0, full)
		s.execute(1, "anna", time.Minute, full)
		s.after(0, "anna", "")
		s.set(0, nil)
		s.execute(1, "anna", time.Second, context.DeadlineExceeded)
		s.stop()
		s.start()
		s.execute(1, "anna", time.Minute, nil)
		s.after(0, "", "erase anna at 3s, done 1 at 7s")
	})
}
