//go:build !linux

package trainer

import (
	"errors"
	"net"
	"os"
)

func newMemoryFile() (*os.File, error) { return nil, errors.ErrUnsupported }

func sendDescriptor(net.Conn, []byte, *os.File) (int, error) { return 0, errors.ErrUnsupported }
