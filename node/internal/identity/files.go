package identity

import (
	"errors"
	"fmt"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// readReplaceable reads a file whose contents the coordinators send again if it is removed.
func readReplaceable(f sealedfile.File) (plain []byte, found bool, err error) {
	plain, found, err = f.Read()
	if errors.Is(err, seal.ErrSealed) {
		return nil, false, fmt.Errorf(
			"%s %s: %w: it is damaged; remove it, and the coordinators send it again", f.Label, f.Path, err)
	}
	if err != nil {
		return nil, false, fmt.Errorf("read %s: %w", f.Label, err)
	}
	return plain, found, nil
}

// TrustFiles returns the names of the sealed files that say whom the node trusts.
func TrustFiles() []string { return []string{rootsFile, officersFile, rosterFile} }
