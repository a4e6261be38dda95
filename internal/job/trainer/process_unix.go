//go:build unix

package trainer

import (
	"cmp"
	"errors"
	"net"
	"os"
	"os/exec"
	"syscall"
)

// spawn starts a command with a socket as its file descriptor 3. It returns the other end of the
// socket, and a pipe with the command's output.
func spawn(cmd *exec.Cmd) (conn net.Conn, output *os.File, err error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, nil, err
	}
	defer ours.Close()
	defer theirs.Close()
	if conn, err = net.FileConn(ours); err != nil {
		return nil, nil, err
	}
	output, w, err := os.Pipe()
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	defer w.Close()
	cmd.Env = append(cmd.Environ(), "CHOIR_FD=3", "PYTHONUNBUFFERED=1")
	cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = []*os.File{theirs}, w, w
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, nil, errors.Join(err, conn.Close(), output.Close())
	}
	return conn, output, nil
}

func socketPair() (a, b *os.File, err error) {
	// Hold the fork lock until the sockets are marked close-on-exec, so that a child process that
	// starts concurrently does not inherit them.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(fds[0])
	syscall.CloseOnExec(fds[1])
	return os.NewFile(uintptr(fds[0]), "node"), os.NewFile(uintptr(fds[1]), "trainer"), nil
}

// kill kills a command and its child processes, if they are still running.
func kill(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

// namedPipe creates a named pipe that any user may write to.
func namedPipe(path string) (*os.File, error) {
	if err := cmp.Or(syscall.Mkfifo(path, 0o600), os.Chmod(path, 0o622)); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// isDead reports whether an idle trainer process can no longer be used. That is the case if it has
// closed its connection, or has sent data without a request.
func (c *process) isDead() bool {
	raw, err := c.conn.(syscall.Conn).SyscallConn()
	var peeked error
	if err == nil {
		err = raw.Read(func(fd uintptr) bool {
			_, _, peeked = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
			return true
		})
	}
	return err != nil || peeked != syscall.EAGAIN || c.in.Buffered() > 0
}
