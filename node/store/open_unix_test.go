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

// A child process has its parent's files from its fork until its exec. In virtual time no wait for
// a lock outlasts that.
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
