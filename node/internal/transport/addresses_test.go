package transport

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Each node has its own order of coordinators, which does not depend on the order in which it
// learnt the addresses. Nodes spread evenly. If a coordinator is removed, only its nodes move.
func TestNodesSpreadOverCoordinators(t *testing.T) {
	t.Parallel()
	all := []string{"10.0.0.1:7100", "10.0.0.2:7100", "10.0.0.3:7100"}
	first := map[string]int{}
	for i := range 3000 {
		node := fmt.Sprint("node-", i)
		order := rankAddresses(node, all)
		first[order[0]]++
		if again := rankAddresses(node, []string{all[2], all[0], all[1]}); !slices.Equal(order, again) {
			t.Fatalf("%s goes by %q and by %q", node, order, again)
		}
		if left := rankAddresses(node, all[1:]); !slices.Equal(left,
			slices.DeleteFunc(order, func(a string) bool { return a == all[0] })) {
			t.Fatalf("%s: without the first %q, before %q", node, left, order)
		}
	}
	for _, address := range all {
		if n := first[address]; n < 900 || n > 1100 { // mean 1000, standard deviation 26
			t.Errorf("%s is the first of %d nodes", address, n)
		}
	}
}

// A coordinator that failed is tried last for 30 seconds, or until a call to it succeeds.
func TestFailedCoordinatorsComeLast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTestFederation(t, "test").client("c1", "c2", "c3")
		wants := func(what string, want ...string) {
			t.Helper()
			if got := c.Addresses(); !slices.Equal(got, want) {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
		}
		c.recordFailure("c1")
		wants("one failed", "c2", "c3", "c1")
		time.Sleep(FailureCooldown / 2)
		c.recordFailure("c2")
		wants("two failed", "c3", "c1", "c2")
		c.recordFailure("c3")
		wants("all failed", "c1", "c2", "c3")
		c.recordSuccess("c2")
		wants("the second is back", "c2", "c1", "c3")
		time.Sleep(FailureCooldown / 2)
		wants("the first is forgiven", "c1", "c2", "c3")
	})
}
