//go:build !unix

package trainer

import (
	"errors"
	"net"
	"os"
	"os/exec"
)

var errSystem = errors.New("trainers need Linux or another Unix")

func spawn(*exec.Cmd) (net.Conn, *os.File, error) { return nil, nil, errSystem }
func namedPipe(string) (*os.File, error)          { return nil, errSystem }
func kill(*exec.Cmd)                              {}
func (*process) gone() bool                       { return true }
