package trainer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"
	"unicode"
)

// process is a running trainer and the connection to it.
type process struct {
	conn   net.Conn
	in     *bufio.Reader
	cmd    *exec.Cmd // nil behind a socket
	log    string    // named pipe for the output of a trainer behind a socket
	output *outputTail

	handshake    chan error // gets the result of the greeting; nil once that was read
	acceptsTexts bool       // as it said in the greeting
}

// start starts the command, or connects to the socket.
func (p *Program) start(ctx context.Context) (_ *process, err error) {
	c := &process{}
	var pipe *os.File
	if p.cfg.Socket == "" {
		c.cmd = exec.Command(p.cfg.Command[0], p.cfg.Command[1:]...)
		c.cmd.Dir, c.cmd.Env = p.cfg.Dir, append(os.Environ(), p.cfg.Env...)
		if c.conn, pipe, err = spawn(c.cmd); err != nil {
			return nil, fmt.Errorf("start it: %w", err)
		}
	} else {
		if c.conn, err = (&net.Dialer{}).DialContext(ctx, "unix", p.cfg.Socket); err != nil {
			return nil, fmt.Errorf("%w; start the trainer", err)
		}
		if c.log, err = p.newPath(".log"); err == nil {
			pipe, err = namedPipe(c.log)
		}
		if err != nil {
			return nil, errors.Join(err, c.conn.Close())
		}
	}
	c.in, c.output = bufio.NewReaderSize(c.conn, maxLine), tailOutput(pipe)
	return c, nil
}

// exitGracePeriod is how long a process may take to end by itself, and its last output to arrive.
const exitGracePeriod = 200 * time.Millisecond

// stop ends the process, and says how a command ended.
func (c *process) stop() (end string) {
	_ = c.conn.Close() // which tells it to end
	if c.handshake != nil {
		<-c.handshake
	}
	c.output.finish()
	if c.cmd == nil {
		_ = os.Remove(c.log) // or with the directory
		return ""
	}
	kill(c.cmd)
	_ = c.cmd.Wait() // the state says it
	return c.cmd.ProcessState.String()
}

// outputTail keeps the end of what a trainer writes, however much that is.
type outputTail struct {
	pipe *os.File
	done chan struct{}
	last []byte // belongs to the reading goroutine until done is closed
}

// How much of a trainer's output an error has.
const (
	tailBytes = 4096
	tailLines = 10
	tailRunes = 200
)

func tailOutput(pipe *os.File) *outputTail {
	o := &outputTail{pipe: pipe, done: make(chan struct{})}
	go func() {
		defer close(o.done)
		_, _ = io.Copy(o, pipe) // until finish
	}()
	return o
}

func (o *outputTail) Write(b []byte) (int, error) {
	o.last = append(o.last, b[max(0, len(b)-tailBytes):]...)
	o.last = o.last[max(0, len(o.last)-tailBytes):]
	return len(b), nil
}

// finish reads what is left.
func (o *outputTail) finish() {
	select {
	case <-o.done:
	case <-time.After(exitGracePeriod):
		_, _ = o.pipe.WriteString("\n") // wakes the reader of a named pipe where closing does not
	}
	_ = o.pipe.Close()
	<-o.done
}

// lines returns the last lines after finish, without characters that would control a terminal.
func (o *outputTail) lines() []string {
	all := strings.FieldsFunc(string(o.last), func(r rune) bool { return r == '\n' || r == '\r' })
	all = all[max(0, len(all)-tailLines):]
	for i, line := range all {
		all[i] = fmt.Sprintf("%.*s", tailRunes, printable(line))
	}
	return all
}

func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}
