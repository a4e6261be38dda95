package lowpriority

import (
	"runtime"
	"syscall"
	"testing"
)

// Only root could raise the priority again.
func TestALowerPriorityStays(t *testing.T) {
	const lowest = 19
	runtime.LockOSThread() // the thread ends with the test
	thread := syscall.Gettid()
	if err := syscall.Setpriority(syscall.PRIO_PROCESS, thread, lowest); err != nil {
		t.Fatal(err)
	}
	lower(thread)
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread)
	if err != nil || 20-priority != lowest {
		t.Errorf("niceness %d, %v", 20-priority, err)
	}
}
