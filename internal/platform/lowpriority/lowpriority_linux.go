package lowpriority

import (
	"runtime"
	"syscall"
)

// Niceness is the nice value of the training thread. It gives the thread about a tenth of the
// scheduling weight of other threads, so predictions run immediately and training still makes
// progress.
const Niceness = 10

// Run calls f on a low-priority thread and waits for it to return. A thread cannot raise its
// priority again, so the thread exits when f returns.
func Run(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The thread is never unlocked, so it exits with the goroutine.
		runtime.LockOSThread()
		lower(syscall.Gettid())
		f()
	}()
	<-done
}

// lower gives a thread the priority Niceness, unless its priority is lower already. If this is not
// permitted, the thread keeps its priority.
func lower(thread int) {
	// The system call returns 20 minus the nice value.
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread)
	if err == nil && 20-priority < Niceness {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, thread, Niceness)
	}
}
