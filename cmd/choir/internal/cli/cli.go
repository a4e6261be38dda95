// Package cli provides terminal input and output for choir's commands: tables and JSON (Table,
// OutputFlag), progress indicators (Meter, Stages, StatusLine), prompts (Confirm, AskPassphrase)
// and reading secrets from files (ReadSecret).
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// Terminal holds a command's output streams. Results go to Out and messages go to Err. Both escape
// control characters; PrintJSON and Data write what programs read.
type Terminal struct {
	Out, Err io.Writer
	// Args is the command line, without the name of the program.
	Args []string
	// ScryptWork is the scrypt work factor for new passphrases. Only tests set it; 0 selects the
	// default.
	ScryptWork int
	// Dial lets tests replace the TCP connections to coordinators. It is nil outside tests.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Version is the version of choir. A command's Run method receives it by declaring a parameter of
// this type.
type Version string

// ErrSilent makes choir exit with code 1 without printing a message. A command returns it when it
// has already printed its errors.
var ErrSilent = errors.New("")

// CheckOverwrite returns an error if the file exists and force is false.
func CheckOverwrite(path string, force bool) error {
	if _, err := os.Lstat(path); err == nil && !force {
		return usererr.WithHint(fmt.Errorf("%s already exists", path),
			"add --force to overwrite it, or choose another file name")
	}
	return nil
}

// WriteNew writes a file. It overwrites an existing one only if force is true.
func WriteNew(path string, body []byte, force bool) error {
	if err := CheckOverwrite(path, force); err != nil {
		return err
	}
	return seal.WriteFile(path, body)
}

// Exists reports whether there is a file or directory at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
