// Package upfolder knows the folder in which choir up keeps a federation: where its parts lie, and
// how a command finds it. Inside that folder, commands need no flags.
package upfolder

import (
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
)

// Folder is the path of such a folder.
type Folder string

// Context is the directory with the operator's credential.
func (f Folder) Context() string { return f.Path("context") }

// RootKey is the file of the root key.
func (f Folder) RootKey() string { return f.Path("root.key") }

// CoordinatorConfig is the coordinator's configuration.
func (f Folder) CoordinatorConfig() string { return f.Path("coordinator.yaml") }

// NodeConfig is the configuration of a shop's node.
func (f Folder) NodeConfig(shop string) string { return f.Path("nodes", shop+".yaml") }

// Path returns a path inside the folder.
func (f Folder) Path(names ...string) string {
	return filepath.Join(append([]string{string(f)}, names...)...)
}

// Started reports whether choir up has run in the folder. Until then it is only the output of choir
// try, whose job may be meant for another federation.
func (f Folder) Started() bool {
	return exists(f.Path(shopsfile.Name)) && exists(f.CoordinatorConfig())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Find returns the started folder that is the working directory or holds it, or "" if there is
// none. It refuses another user's folder, whose files could name any server or program, and a
// copy, whose files name the original's servers.
func Find() (Folder, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", nil // a working directory that is gone is in no folder
	}
	for !Folder(dir).Started() {
		above := filepath.Dir(dir)
		if above == dir {
			return "", nil
		}
		dir = above
	}
	f := Folder(dir)
	if !isOwnedByUser(f.CoordinatorConfig()) || !isOwnedByUser(f.Path(shopsfile.Name)) {
		return "", usererr.WithHint(fmt.Errorf("the federation in %s belongs to another user", dir),
			"if you trust it, give --context "+cli.ShellQuote(f.Context()))
	}
	if err := f.CheckOriginal(); err != nil {
		return "", err
	}
	return f, nil
}
