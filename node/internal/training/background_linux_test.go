package training

import (
	"syscall"
	"testing"

	"choir.example/internal/platform/lowpriority"
)

// niceness returns the niceness of the calling thread: 20 minus the result of getpriority.
func niceness(t *testing.T) int {
	t.Helper()
	p, err := syscall.Getpriority(syscall.PRIO_PROCESS, syscall.Gettid())
	if err != nil {
		t.Fatal(err)
	}
	return 20 - p
}

// Training runs at low priority, and no other thread does.
func TestTrainingIsInTheBackground(t *testing.T) {
	was := niceness(t)
	b := newTestTrainer(t, "node-01", 10, 4)
	during := was
	b.Pause = func() { during = niceness(t) }
	b.do(b.task(nil))
	if want := max(was, lowpriority.Niceness); during != want {
		t.Errorf("niceness %d while training, want %d", during, want)
	}
	for range 100 {
		done := make(chan int)
		go func() { done <- niceness(t) }()
		if now := <-done; now != was {
			t.Fatalf("niceness %d afterwards, want %d", now, was)
		}
	}
}
