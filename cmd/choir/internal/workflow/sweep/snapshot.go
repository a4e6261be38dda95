package sweep

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// These constants limit how often snapshots are written. Snapshots are at least minSnapshotInterval
// apart. Writing them takes at most 1/snapshotCostFactor of the running time.
const (
	minSnapshotInterval = 250 * time.Millisecond
	snapshotCostFactor  = 50
)

// describeResume returns a note on where a resumed run continues.
func (d *runDir) describeResume(start *simulate.Snapshot, rounds int) string {
	switch {
	case start != nil:
		return fmt.Sprintf("resuming after round %d of %d", start.Round, rounds)
	case d.system && simulate.Founded(d.file(FederationDir)):
		return "resuming with the existing coordinators and nodes"
	case d.system:
		return "no coordinators or nodes were created yet; restarting from the beginning"
	}
	return "no snapshot was saved yet; restarting from the beginning"
}

// readSnapshot reads the snapshot, or returns nil if there is none. It also returns nil if the
// experiment runs real coordinators and nodes (system fidelity) and their files are missing.
func (d *runDir) readSnapshot() (*simulate.Snapshot, error) {
	if d.system && !simulate.Founded(d.file(FederationDir)) {
		return nil, nil
	}
	f, err := os.Open(d.file(snapshotFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the run stopped before its first snapshot
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s, err := simulate.ReadSnapshot(f)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("%s: %w", f.Name(), err), d.restartHint())
	}
	return s, nil
}

func (d *runDir) restartHint() string {
	return fmt.Sprintf("remove %s and %s; the run then restarts from the beginning and gives the "+
		"same result",
		d.file(snapshotFile), d.file(roundsFile))
}

// restore returns the run's snapshot, and loads the results of all rounds up to that snapshot into
// d.points.
func (d *runDir) restore() (*simulate.Snapshot, error) {
	s, err := d.readSnapshot()
	if s == nil {
		return nil, err
	}
	if d.points, err = readPoints(d.file(roundsFile)); err != nil {
		return nil, usererr.WithHint(err, d.restartHint())
	}
	if len(d.points) < s.Round {
		return nil, usererr.WithHint(fmt.Errorf("%s ends after round %d, but the snapshot is from round %d",
			d.file(roundsFile), len(d.points), s.Round), d.restartHint())
	}
	d.points = d.points[:s.Round]
	return s, nil
}

// saveSnapshotIfDue writes a snapshot if one is due.
func (d *runDir) saveSnapshotIfDue(s *simulate.Snapshot) error {
	if time.Since(d.lastSnapshot) < max(minSnapshotInterval, snapshotCostFactor*d.snapshotCost) {
		return nil
	}
	return d.saveSnapshot(s)
}

func (d *runDir) saveSnapshot(s *simulate.Snapshot) error {
	now := time.Now()
	// Write the per-round results before the snapshot. A snapshot can be restored only if the
	// results of all rounds up to it are on disk.
	if err := d.writeRounds(); err != nil {
		return err
	}
	if err := d.writeSnapshot(s); err != nil {
		return err
	}
	d.lastSnapshot = time.Now()
	d.snapshotCost = d.lastSnapshot.Sub(now)
	return nil
}

// writeSnapshot atomically replaces the snapshot file. It streams the snapshot instead of buffering
// it, because a snapshot may be as large as the state of all nodes.
func (d *runDir) writeSnapshot(s *simulate.Snapshot) error {
	f, err := os.CreateTemp(d.path, "."+snapshotFile+"-*")
	if err != nil {
		return err
	}
	// Delete the temporary file on failure. After a successful rename, this has no effect.
	defer os.Remove(f.Name())
	w := bufio.NewWriterSize(f, 1<<20)
	_, err = s.WriteTo(w)
	if err == nil {
		err = errors.Join(w.Flush(), f.Sync())
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return osfile.Rename(f.Name(), d.file(snapshotFile))
}
