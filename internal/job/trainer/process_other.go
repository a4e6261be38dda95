//go:build !unix

package trainer

import (
	"errors"
	"net"
	"os"
	"os/exec"
)

var errUnsupportedOS = errors.New("external trainers require Linux or another Unix system")

func spawn(*exec.Cmd) (net.Conn, *os.File, error) { return nil, nil, errUnsupportedOS }
func namedPipe(string) (*os.File, error)          { return nil, errUnsupportedOS }
func kill(*exec.Cmd)                              {}
func (*process) isDead() bool                     { return true }
