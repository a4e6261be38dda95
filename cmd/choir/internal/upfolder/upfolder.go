// Package upfolder defines the layout of the directory in which `choir up` keeps a federation. It
// also locks that directory. [Find] locates it from the working directory, so that commands run
// inside it need no flags.
package upfolder

import (
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
)

// Folder is the path of a directory in which `choir up` keeps a federation.
type Folder string

// Context returns the path of the context directory, which holds the operator's credential.
func (f Folder) Context() string { return f.Path("context") }

// RootKey returns the path of the root key file.
func (f Folder) RootKey() string { return f.Path("root.key") }

// CoordinatorConfig returns the path of the coordinator's configuration file.
func (f Folder) CoordinatorConfig() string { return f.Path("coordinator.yaml") }

// NodeConfig returns the path of the configuration file of a shop's node.
func (f Folder) NodeConfig(shop string) string { return f.Path("nodes", shop+".yaml") }

// Path joins names to the directory's path.
func (f Folder) Path(names ...string) string {
	return filepath.Join(append([]string{string(f)}, names...)...)
}

// Started reports whether `choir up` has ever run in the directory. If it has not, the directory
// only holds the output of `choir try`, and the job file there may be intended for another
// federation.
func (f Folder) Started() bool {
	return exists(f.Path(shopsfile.Name)) && exists(f.CoordinatorConfig())
}

// CheckNotAJob refuses to create a federation in a directory that holds a job of an enclosing one.
// Its nodes would keep copies of the rows that the other federation's erasures do not reach.
func (f Folder) CheckNotAJob() error {
	dir, err := filepath.Abs(string(f))
	if err != nil || f.Started() {
		return err
	}
	for above := dir; above != filepath.Dir(above); {
		above = filepath.Dir(above)
		listed, _ := shopsfile.ReadFile(above) // most directories have no such file
		for _, job := range listed.Jobs {
			if filepath.Dir(filepath.Join(above, job)) == dir {
				return usererr.WithHint(
					fmt.Errorf("%s is a job of the federation in %s", job, above),
					"run choir up "+cli.ShellQuote(above)+"; for a separate federation, move "+
						cli.ShellQuote(dir)+" out of that directory")
			}
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Find searches the working directory and its ancestors for the nearest directory in which `choir
// up` has run. It returns "" if there is none.
//
// It rejects a directory that belongs to another user, because the files there could point to any
// server or program. It also rejects a copied directory, whose files still point to the original's
// servers.
func Find() (Folder, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", nil // the working directory may have been deleted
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
			"if you trust that user, add --context "+cli.ShellQuote(f.Context()))
	}
	if err := f.CheckOriginal(); err != nil {
		return "", err
	}
	return f, nil
}
