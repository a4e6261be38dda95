package sweep

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/platform/lockdir"
	"choir.example/simulate"
)

// A run continues on a file system without locks, but not if another process has the lock.
func TestRunWithoutLocks(t *testing.T) {
	t.Parallel()
	d := &runDir{path: t.TempDir()}
	if err := d.handleLock(nil, lockdir.ErrUnsupported); err != nil || !d.noLocks {
		t.Errorf("%v, alone %v", err, d.noLocks)
	}
	d.unlock()
	if err := d.handleLock(nil, lockdir.ErrLocked); !errors.Is(err, lockdir.ErrLocked) {
		t.Errorf("taken: %v", err)
	}
}

// A run whose coordinators and nodes were removed restarts from scratch, regardless of its
// snapshot.
func TestSystemRunWithoutItsFederationRestarts(t *testing.T) {
	dir, x := filepath.Join(t.TempDir(), "run"), simulate.Experiment{Name: "x", Seeds: []uint64{1}}
	d, _, _, err := openRunDir(dir, &x, simulate.System, false)
	if err != nil {
		t.Fatal(err)
	}
	d.unlock()
	if err := os.WriteFile(d.file(snapshotFile),
		[]byte("a snapshot of coordinators and nodes that are gone"), 0o600); err != nil {
		t.Fatal(err)
	}
	d, start, done, err := openRunDir(dir, &x, simulate.System, true)
	if err != nil || start != nil || done != nil || len(d.points) != 0 {
		t.Fatalf("it goes on from %+v: %v", start, err)
	}
	defer d.unlock()
	if note := d.describeResume(start, 3); !strings.Contains(note, "restarting from the beginning") {
		t.Error(note)
	}
}

// A run directory without the keys clipping and personalise was written by a version that had
// neither setting.
func TestARunKeepsTheClippingThatItBeganWith(t *testing.T) {
	for want, isEarlier := range map[string]bool{"": false, "plain": true} {
		dir, x := filepath.Join(t.TempDir(), "run"), simulate.Experiment{Name: "x", Seeds: []uint64{1}}
		x.Privacy.Protect, x.Privacy.Epsilon = "example", 3
		earlier, _ := experimentText(&x, simulate.Math)
		x.Personalise = new(true)
		d, _, _, err := openRunDir(dir, &x, simulate.Math, false)
		if err == nil && isEarlier {
			err = os.WriteFile(d.file(experimentFile), earlier, 0o600)
		}
		if err == nil {
			d.unlock()
			d, _, _, err = openRunDir(dir, &x, simulate.Math, true)
		}
		if err != nil || x.Privacy.Clipping != want {
			t.Fatalf("clipping %q, want %q: %v", x.Privacy.Clipping, want, err)
		}
		d.unlock()
	}
}
