package coordinator

import (
	"fmt"
	"io"

	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// BackupSummary describes an intact backup.
type BackupSummary struct {
	Cluster string
	// Root is the fingerprint of the root certificate. Restoring the backup requires the matching
	// root key.
	Root    string
	Records uint64 // number of records in the audit log
	Nodes   int    // number of nodes that are not revoked
	Jobs    int
	Blobs   int // number of models, statistics and public datasets
}

// VerifyBackup checks a decrypted backup without restoring it. It reads the whole backup, needs no
// key and writes nothing. It checks that the state is intact, that all required blobs are present,
// and that there are no unexpected blobs. Errors wrap ErrBadBackup or state.ErrNewer.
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
			return fmt.Errorf("%w: blob %d has an unexpected digest", ErrBadBackup, out.Blobs)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
