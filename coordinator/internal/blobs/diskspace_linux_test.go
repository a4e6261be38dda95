package blobs

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/testutil/tier"
)

// After a blob write fails, the disk is reported as full until a write of the same size succeeds.
// Smaller writes do not clear the report, and the store retries even if no new blob arrives.
func TestRoomForBlobs(t *testing.T) {
	tier.Disks.Require(t)
	small := fixture.SmallDisk(t, 512)
	synctest.Test(t, func(t *testing.T) { // virtual time skips the waits between retries
		s := &Store{Gate: &disk.Gate{}, Dir: filepath.Join(small, "blobs"), Box: fixture.NewBox(t),
			Log: fixture.DiscardLogger()}
		put := func(n int) error { _, err := s.Put(body(1, n)); return err }
		full := func(when string) {
			t.Helper()
			for range 3 {
				if err := s.CheckWritable(); !errors.Is(err, syscall.ENOSPC) {
					t.Errorf("%s: %v", when, err)
				}
				time.Sleep(probeInterval / 2)
			}
		}
		if err := put(1000); err != nil || s.CheckWritable() != nil {
			t.Fatalf("there is room: %v, %v", err, s.CheckWritable())
		}
		if err := put(1 << 20); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("a blob larger than the disk: %v", err)
		}
		full("the disk is too small")
		if err := put(2000); err != nil {
			t.Fatal(err)
		}
		full("a small one fits")
		if err := syscall.Mount("tmpfs", small, "tmpfs", syscall.MS_REMOUNT, "size=4m"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(probeInterval)
		if err := s.CheckWritable(); err != nil {
			t.Errorf("with room again: %v", err)
		}
		if left, _ := filepath.Glob(filepath.Join(s.Dir, ".new-*")); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	})
}
