package coordinator

import (
	"fmt"
	"io"

	"choir.example/coordinator/state"
	"choir.example/privacy/seal"
)

// BackupSummary describes an intact backup.
type BackupSummary struct {
	Cluster string
	Root    string // fingerprint of the root whose key a restore needs
	Records uint64 // in the audit log
	Nodes   int    // that are not revoked
	Jobs    int
	Blobs   int // models, statistics and public sets
}

// VerifyBackup reads a decrypted backup to its end, as Restore does, but needs no key and writes
// nothing. The state must be intact, all blobs that it needs must be there, and every blob must
// have a digest that the state names. Errors wrap ErrBadBackup or state.ErrNewer.
func VerifyBackup(backup io.Reader) (*BackupSummary, error) {
	s, err := readState(backup)
	if err != nil {
		return nil, err
	}
	named := map[state.Digest]bool{}
	for _, id := range append(backupBlobs(s), keptModels(s)...) {
		named[id] = true
	}
	out := &BackupSummary{Cluster: s.Cluster, Root: seal.Fingerprint(s.Root), Records: s.Log.Size(),
		Nodes: int(countEnrolled(s)), Jobs: len(s.Jobs)}
	err = readBlobs(backup, s, func(id state.Digest, _ []byte) error {
		out.Blobs++
		if !named[id] {
			return fmt.Errorf("%w: blob %d has a wrong digest", ErrBadBackup, out.Blobs)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
