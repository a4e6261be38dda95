package daemon

import (
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/platform/groupaccess"
)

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
