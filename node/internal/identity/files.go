package identity

import (
	"errors"
	"fmt"

	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
)

// readReplaceable reads a file that gives nothing away if it is forgotten. It removes a lost one,
// with a note of what happens then.
func readReplaceable(f sealedfile.Mirrored, then string) (plain []byte, found bool, err error) {
	plain, found, err = f.Read()
	if errors.Is(err, sealedfile.ErrLost) {
		sealedfile.RecordRepair(f.Dir, f.Name, then)
		err = f.Remove()
	}
	if err != nil {
		return nil, false, fmt.Errorf("read %s: %w", f.Name, err)
	}
	return plain, found, nil
}

// readTrustFile reads a file that says whom the node trusts. A lost one stays as it is, so that the
// node knows of the loss at its next start, too.
func readTrustFile(f sealedfile.Mirrored) (plain []byte, found bool, lost, err error) {
	plain, found, err = f.Read()
	if errors.Is(err, sealedfile.ErrLost) {
		return nil, false, err, nil
	}
	if err != nil {
		return nil, false, nil, fmt.Errorf("read %s: %w", f.Name, err)
	}
	return plain, found, nil, nil
}

// LostTrust says that the node has lost its roster or its roots, and is nil if it has both. To
// learn them from whoever answers would let a removed coordinator or a replaced root back in. So
// only a new token ends this.
func (id *Identity) LostTrust() *refusal.Error {
	lost := id.Roster.loss()
	if lost == nil {
		return nil
	}
	return refusal.New(fmt.Sprintf("%v, so the node cannot tell which coordinators to trust, and "+
		"takes no tasks, releases or orders; get a new token from an operator, and start the node "+
		"with choir node --join-file FILE", lost),
		reasons.LostRoster)
}

// TrustFiles returns the names of the sealed files that say whom the node trusts.
func TrustFiles() []string { return []string{rootsFile, officersFile, rosterFile} }
