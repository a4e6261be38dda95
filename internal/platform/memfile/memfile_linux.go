package memfile

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// New returns an empty file without a path. It disappears with its last user, even if
// that is killed.
func New() (*os.File, error) {
	fd, err := unix.MemfdCreate("choir-model", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "the model file"), nil
}

// Send sends the start of a message together with a file's descriptor. It returns the
// number of bytes sent.
func Send(conn net.Conn, message []byte, f *os.File) (int, error) {
	n, _, err := conn.(*net.UnixConn).WriteMsgUnix(message, unix.UnixRights(int(f.Fd())), nil)
	return n, err
}
