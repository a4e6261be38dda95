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

// A snapshot is written at most every minSnapshotInterval, and so rarely that writing takes at most
// 1/snapshotCostFactor of the time.
const (
	minSnapshotInterval = 250 * time.Millisecond
	snapshotCostFactor  = 50
)

// describeResume says from where a run continues.
func (d *runDir) describeResume(start *simulate.Snapshot, rounds int) string {
	switch {
	case start != nil:
		return fmt.Sprintf("continues after round %d of %d", start.Round, rounds)
	case d.system && simulate.Founded(d.file(FederationDir)):
		return "continues with its coordinators and nodes"
	case d.system:
		return "there are no coordinators and nodes yet, so it starts again"
	}
	return "there is no snapshot yet, so it starts again"
}

// readSnapshot reads the snapshot; nil if there is none. With fidelity system, a snapshot is
// useless without the coordinators and nodes.
func (d *runDir) readSnapshot() (*simulate.Snapshot, error) {
	if d.system && !simulate.Founded(d.file(FederationDir)) {
		return nil, nil
	}
	f, err := os.Open(d.file(snapshotFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // stopped before the first one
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
	return fmt.Sprintf("remove %s and %s; the run then starts again and gives the same result",
		d.file(snapshotFile), d.file(roundsFile))
}

// restore reads the snapshot and the rounds before it.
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
	now := time.Now()
	if now.Sub(d.lastSnapshot) < max(minSnapshotInterval, snapshotCostFactor*d.snapshotCost) {
		return nil
	}
	if err := d.writeRounds(); err != nil { // first, because a snapshot needs the rounds before it
		return err
	}
	if err := d.writeSnapshot(s); err != nil {
		return err
	}
	d.lastSnapshot = time.Now()
	d.snapshotCost = d.lastSnapshot.Sub(now)
	return nil
}

// writeSnapshot replaces the snapshot when the new one is complete. It does not hold it in memory,
// because a snapshot may be as large as the memory of all nodes.
func (d *runDir) writeSnapshot(s *simulate.Snapshot) error {
	f, err := os.CreateTemp(d.path, "."+snapshotFile+"-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // nothing to remove once it is renamed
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
