package upcmd

import (
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/privacy/seal"
)

// movePassphrase moves the root key's passphrase to the user's configuration directory, and prints
// it. A copy of the federation's directory then no longer gives control over other people's nodes.
// It does nothing if the key or the passphrase has already left the directory.
func (d *deployment) movePassphrase() error {
	from := d.folder.Path(passphraseFile)
	if !cli.Exists(from) || !cli.Exists(d.folder.RootKey()) {
		return nil
	}
	pass, err := cli.ReadSecretLine("passphrase file", from)
	if err != nil {
		return err
	}
	// A wrong passphrase must not replace a saved one, or keep commands from asking for the right one.
	if _, err := seal.ReadRootKey(d.folder.RootKey(), pass); err != nil {
		return err
	}
	to, err := client.SavePassphrase(d.folder.RootKey(), pass)
	if err != nil {
		return err
	}
	fmt.Fprintf(d.t.Err, "choir: moved the root key's passphrase to %s, where your commands find it\n"+
		"Backups of this directory no longer contain it, and it is shown only once. Store it safely, "+
		"apart from root.key:\n  %s\n", to, pass)
	return os.Remove(from)
}
