// Package leak runs the tests of a package and then fails if they leaked goroutines. It is used by
// packages whose tests start complete coordinators and nodes.
package leak

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"

	"choir.example/internal/testutil/testmain"
	"go.uber.org/goleak"
)

// Main runs the tests, checks for leaked goroutines and exits. Call it from TestMain. The
// `parallel` argument sets the default value of the -parallel flag.
func Main(m *testing.M, parallel int) {
	// m.Run parses the command line later, so an explicit -parallel flag overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(parallel)); err != nil {
		panic(err)
	}
	code := testmain.Run(m)
	if err := leakedGoroutines(); err != nil {
		fmt.Fprintf(os.Stderr,
			"FAIL: the tests leaked goroutines; the stack traces show which test started them: %v\n",
			err)
		code = max(code, 1)
	}
	os.Exit(code)
}

// raftWaiter names a goroutine that the leak check ignores. It waits for a Raft operation and may
// block forever, because Raft never completes an operation submitted just before shutdown.
const raftWaiter = "choir.example/coordinator/internal/cluster.await[...].func1"

// leakedGoroutines returns an error if any goroutines are still running. It retries to give
// memberlist's goroutines time to exit. They exit after their current probe, which takes up to a
// second, or several seconds if many probes have failed.
func leakedGoroutines() (err error) {
	// No sleep is needed between attempts, because goleak.Find waits for about a second before it
	// fails.
	for range 60 {
		if err = goleak.Find(goleak.IgnoreAnyFunction(raftWaiter)); err == nil {
			return nil
		}
	}
	return err
}
