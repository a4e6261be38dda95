package lowpriority

import (
	"runtime"
	"syscall"
)

// Niceness is the niceness of the training thread. It gives training about a tenth of the
// weight of other threads, so that predictions run at once and training still makes progress.
const Niceness = 10

// Run runs f on a thread of low priority and waits for it. A thread cannot raise its
// priority again, so it ends with f.
func Run(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// never unlocked: the thread ends with the goroutine
		runtime.LockOSThread()
		// without permission, training runs at normal priority
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, syscall.Gettid(), Niceness)
		f()
	}()
	<-done
}
