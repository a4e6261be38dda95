// Package parallel spreads short, independent steps over all cores.
package parallel

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// stepsPerWorker is the number of steps that are worth starting a goroutine for. A step is assumed
// to take some tens of microseconds.
const stepsPerWorker = 8

// For calls step for each index below n, and returns the error of the lowest index that failed.
// After a failure, higher indexes may be skipped. Each goroutine has its own scratch value from
// the pool, which may hold data of earlier calls.
func For[S any](n int, pool *Pool[S], step func(i int, scratch *S) error) error {
	if n == 0 {
		return nil
	}
	var next atomic.Int64
	var mu sync.Mutex // guards failed and failure
	var failure error
	failed := n
	work := func() {
		scratch := pool.get()
		defer pool.idle.Put(scratch)
		for {
			i := int(next.Add(1)) - 1
			if i >= n {
				return
			}
			err := step(i, scratch)
			if err == nil {
				continue
			}
			next.Store(int64(n))
			mu.Lock()
			if i < failed {
				failed = i
				failure = err
			}
			mu.Unlock()
		}
	}
	var others sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), n/stepsPerWorker) - 1 {
		others.Go(work)
	}
	work()
	others.Wait()
	return failure
}

// Pool holds scratch values between calls of For. The zero value is ready to use.
type Pool[S any] struct{ idle sync.Pool }

func (p *Pool[S]) get() *S {
	if scratch, ok := p.idle.Get().(*S); ok {
		return scratch
	}
	return new(S)
}

// With calls f with a scratch value from the pool.
func (p *Pool[S]) With(f func(scratch *S)) {
	scratch := p.get()
	defer p.idle.Put(scratch)
	f(scratch)
}
