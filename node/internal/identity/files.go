package identity

import (
	"errors"
	"fmt"

	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
)

// readReplaceable reads a file whose loss does not weaken security. If all copies of the file are
// damaged, it removes them and records this as a repair. The argument `then` is the description of
// that repair.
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

// readTrustFile reads a file that determines which coordinators the node trusts. If all copies of
// the file are damaged, it returns that error in the result `lost` rather than in err. It leaves
// the damaged copies in place, so that the node detects the loss again at its next start.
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

// LostTrust returns an error if the node has lost its roster or its root certificates, and nil
// otherwise. Only a new join token can restore them. The node must not simply fetch them again,
// because a removed coordinator or the holder of a replaced root key could then regain its trust.
func (id *Identity) LostTrust() *refusal.Error {
	lost := id.Roster.loss()
	if lost == nil {
		return nil
	}
	return refusal.New(fmt.Sprintf("%v, so the node cannot determine which coordinators to trust "+
		"and accepts no tasks, releases, recalls or erasure orders", lost), reasons.LostRoster).
		WithFix("get a new token from an operator and start the node with ",
			advice.Choir("node --join-file FILE"))
}

// TrustFiles returns the names of the encrypted files that determine whom the node trusts.
func TrustFiles() []string { return []string{rootsFile, officersFile, rosterFile} }
