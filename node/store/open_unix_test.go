//go:build unix

package store

import (
	"crypto/rand"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"choir.example/privacy/seal"
)

// A child process shares its parent's open files, and their locks, between fork and exec. In
// virtual time, waiting for the lock would time out before the child releases it.
func TestOpenBesideStartingPrograms(t *testing.T) {
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	wg.Go(func() {
		for !done.Load() {
			_ = exec.Command("true").Run()
		}
	})
	dir := t.TempDir()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		for range 200 {
			tables, err := OpenTables(dir, box)
			if err == nil {
				err = tables.Close()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}
