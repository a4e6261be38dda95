package identity

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/seal"
)

// deviceFile is an empty file that marks a device's directory while it has no identity.
const deviceFile = "device"

// ErrKind is returned for a device in the directory of a named node, and the other way round.
var ErrKind = errors.New("a device and a named node cannot share a directory; use another one")

// MarkDevice reserves a directory for devices, so that a person's rows never become a shop's.
func MarkDevice(dir string) error {
	if isMarked(dir) {
		return nil
	}
	return seal.WriteFile(filepath.Join(dir, deviceFile), nil)
}

func isMarked(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, deviceFile))
	return err == nil && info.Mode().IsRegular() && info.Size() == 0
}

// CheckKind returns ErrKind if a directory belongs to the other kind of node. The directory's
// identity may be nil.
func CheckKind(dir string, id *Identity, isDevice bool) error {
	switch {
	case id != nil && len(id.Chain) > 0 && device.IsName(id.Name) != isDevice:
		return fmt.Errorf("directory %s belongs to node %s: %w", dir, id.Name, ErrKind)
	case !isDevice && isMarked(dir):
		return fmt.Errorf("directory %s belongs to a device: %w", dir, ErrKind)
	}
	return nil
}
