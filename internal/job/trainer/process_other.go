//go:build !unix

package trainer

import (
	"errors"
	"net"
	"os"
	"os/exec"
)

var errUnsupportedOS = errors.New("trainers need Linux or another Unix")

func spawn(*exec.Cmd) (net.Conn, *os.File, error) { return nil, nil, errUnsupportedOS }
func namedPipe(string) (*os.File, error)          { return nil, errUnsupportedOS }
func kill(*exec.Cmd)                              {}
func (*process) isDead() bool                     { return true }
