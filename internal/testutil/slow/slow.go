// Package slow sorts tests into three runs: go test -short for the quick ones, go test for all but
// the slow proofs, and go test -run with any pattern for all that it names, as in -run Test.
package slow

import (
	"flag"
	"testing"
)

// Test skips a test under -short.
func Test(t testing.TB) {
	if testing.Short() {
		t.Skip("it takes too long for -short")
	}
}

// Proof skips a test unless Proofs run.
func Proof(t testing.TB) {
	if !Proofs() {
		t.Skip("a slow proof; it runs when -run names it")
	}
}

// Proofs reports whether slow proofs run.
func Proofs() bool { return !testing.Short() && flag.Lookup("test.run").Value.String() != "" }
