// Package detector tests Go's race detector in virtual time. The stage "race" runs it first.
package detector

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Goroutines of one bubble fire timers at the same moment: a receive runs a timer that is due.
// With more than one processor, this crashes an unmended detector (go.dev/issue/78156).
func TestTimersFireAtOnce(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(*testing.T) {
			var group sync.WaitGroup
			for range 16 {
				group.Go(func() {
					for range 1000 {
						<-time.After(0)
					}
				})
			}
			group.Wait()
		})
	}
}

// Two goroutines write the same variables after their timers fire. The detector must report it.
// Both pass a barrier first, because a timer that fires after the other goroutine has ended orders
// the writes. There are many variables, because the detector can miss two simultaneous writes.
func TestPlantedRace(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		var group, awake sync.WaitGroup
		shared := make([]int, 1000)
		awake.Add(2)
		for range 2 {
			group.Go(func() {
				<-time.After(time.Second)
				awake.Done()
				awake.Wait()
				for i := range shared {
					shared[i]++
				}
			})
		}
		group.Wait()
	})
}
