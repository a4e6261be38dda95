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

// spawn starts a command with a socket as its file 3. It returns the other end, and the command's
// output.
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
	syscall.ForkLock.RLock() // no other command may inherit them
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(fds[0])
	syscall.CloseOnExec(fds[1])
	return os.NewFile(uintptr(fds[0]), "node"), os.NewFile(uintptr(fds[1]), "trainer"), nil
}

// kill ends a command and the processes that it started, if they still run.
func kill(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

// namedPipe makes a pipe to which any user may write.
func namedPipe(path string) (*os.File, error) {
	if err := cmp.Or(syscall.Mkfifo(path, 0o600), os.Chmod(path, 0o622)); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// isDead reports whether an idle process has closed its connection, or speaks without being asked.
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
