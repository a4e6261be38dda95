package daemon

import (
	"fmt"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/platform/groupaccess"
)

// MakePrivate revokes the group's access to a daemon's directory, given the directory of its keys.
// Call it before reading any secret there.
func MakePrivate(t *cli.Terminal, keys string) error {
	marker := filepath.Join(filepath.Base(keys), "data.key")
	return RevokeGroupAccess(t, filepath.Dir(keys), marker, ".")
}

// RevokeGroupAccess calls groupaccess.Revoke, and warns if secrets were open to their group.
func RevokeGroupAccess(t *cli.Terminal, dir, marker string, names ...string) error {
	revoked, err := groupaccess.Revoke(dir, marker, names...)
	if revoked {
		fmt.Fprintf(t.Err, "choir: warning: the keys in %s were readable by their group, and are "+
			"now private again\nhint: in Kubernetes, set fsGroupChangePolicy: OnRootMismatch; "+
			"elsewhere, replace the keys if another member of the group may have read them\n", dir)
	}
	return err
}
