// Package leak runs the tests of a package and then fails if they left goroutines behind. Packages
// use it whose tests start whole coordinators and nodes.
package leak

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"

	"go.uber.org/goleak"
)

// Main is what a package's TestMain calls. It runs the tests, up to the given number in parallel
// unless the flag -parallel says otherwise, then looks for goroutines that are left, and exits.
func Main(m *testing.M, parallel int) {
	// m.Run reads the command line afterwards, so -parallel there wins
	if err := flag.Set("test.parallel", strconv.Itoa(parallel)); err != nil {
		panic(err)
	}
	code := m.Run()
	if err := leakedGoroutines(); err != nil {
		fmt.Fprintf(os.Stderr,
			"FAIL: goroutines are left after the tests; their stacks show which test started them: %v\n",
			err)
		code = max(code, 1)
	}
	os.Exit(code)
}

// raftWaiter is a goroutine that waits for raft. It may wait forever: raft does not answer a
// question that it gets just before it stops.
const raftWaiter = "choir.example/coordinator/internal/cluster.await[...].func1"

// leakedGoroutines finds goroutines that still run. It gives those of memberlist time to end: they
// do so with their current probe, within a second, or within several if many probes have failed.
func leakedGoroutines() (err error) {
	for range 60 { // Find itself waits for about a second
		if err = goleak.Find(goleak.IgnoreAnyFunction(raftWaiter)); err == nil {
			return nil
		}
	}
	return err
}
