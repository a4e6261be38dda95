package internal_test

import (
	"runtime"
	"syscall"
	"testing"

	"choir.example/internal/platform/lowpriority"
)

// niceness returns the calling thread's nice value. The system call returns 20 minus that value.
func niceness(t *testing.T) int {
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, syscall.Gettid())
	if err != nil {
		t.Error(err)
	}
	return 20 - priority
}

func TestOnlyTheComputationIsNice(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, inside := niceness(t), 0
	lowpriority.Run(func() { inside = niceness(t) })
	if after := niceness(t); inside < lowpriority.Niceness || after != before {
		t.Errorf("niceness %d before, %d inside and %d after", before, inside, after)
	}
}
