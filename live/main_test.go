//go:build linux

package live_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

// choir is the binary under test.
var choir string

// scratch is a directory for files that several tests share.
var scratch string

// Most tests here wait for elections, retries and rounds, so three run at a time unless -parallel
// is set.
func TestMain(m *testing.M) {
	// the command line is parsed later and overrides this
	if err := flag.Set("test.parallel", "3"); err != nil {
		panic(err)
	}
	code, err := withBinary(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// withBinary runs the tests with CHOIR_TEST_BINARY, or else with a binary built from this tree.
func withBinary(m *testing.M) (code int, err error) {
	if scratch, err = os.MkdirTemp("", "choir-live-"); err != nil {
		return 1, err
	}
	defer os.RemoveAll(scratch)
	if choir = tier.Setting("BINARY"); choir == "" {
		choir = filepath.Join(scratch, "choir")
		if err := build(choir); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}

const mainPackage = "choir.example/cmd/choir"

// build links choir. It sets no compiler flags, so it shares the build cache with go test.
func build(path string, flags ...string) error {
	args := append([]string{"build", "-ldflags", "-s -w", "-o", path}, flags...)
	if out, err := exec.Command("go", append(args, mainPackage)...).CombinedOutput(); err != nil {
		return fmt.Errorf("build choir: %w\n%s", err, out)
	}
	return nil
}

var tracked sync.Once

// trackSources makes cached results depend on the sources of the binary.
func trackSources(t testing.TB) {
	if tier.Setting("BINARY") == "" {
		tracked.Do(func() { program.TrackSources(t, mainPackage) })
	}
}
