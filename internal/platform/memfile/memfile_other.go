//go:build !linux

package memfile

import (
	"errors"
	"net"
	"os"
)

// New fails on this system.
func New() (*os.File, error) { return nil, errors.ErrUnsupported }

// Send fails on this system.
func Send(net.Conn, []byte, *os.File) (int, error) { return 0, errors.ErrUnsupported }
