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
	cmd    *exec.Cmd // nil if the trainer is reached through a socket
	log    string    // named pipe for the output of a trainer that is reached through a socket
	output *outputTail

	// The `handshake` channel delivers the result of the initial exchange with the trainer. It is
	// set to nil once that result has been read.
	handshake    chan error
	acceptsTexts bool // whether the trainer declared at start-up that it can read raw texts
	// The trainer also declares whether it can read a text label, and generate texts.
	acceptsTextLabels, generates bool
	maps                         bool       // whether the trainer can map a file that it receives as a descriptor
	mapped                       *modelFile // the last such file; may be nil

	resets bool // whether the trainer can keep a SharedModel
	// shared is the model that the trainer keeps, and sharedFile is its file. Both may be nil.
	shared     *SharedModel
	sharedFile *modelFile
	summed     int // number of updates in the trainer's sum

	code      Code              // as reported in the handshake
	kept      bool              // Program.Keep has saved that code
	installed map[string]string // the result of Program.Installed before the process started
	saved     *Code             // the copy that the process should run; may be nil
	hookDir   string            // see addStartupHook; empty if there is none
}

// start starts the command, or connects to the socket.
func (p *Program) start(ctx context.Context) (_ *process, err error) {
	c := &process{saved: p.savedCode()}
	if p.Keep != nil {
		c.installed = p.Installed()
	}
	var pipe *os.File
	if p.cfg.Socket == "" {
		c.cmd = exec.Command(p.cfg.Command[0], p.cfg.Command[1:]...)
		c.cmd.Dir = p.cfg.Dir
		c.cmd.Env = append(os.Environ(), p.cfg.Env...)
		if err := p.addStartupHook(c); err != nil {
			return nil, errors.Join(err, os.RemoveAll(c.hookDir))
		}
		if c.conn, pipe, err = spawn(c.cmd); err != nil {
			err = fmt.Errorf("start the command: %w", err)
			return nil, errors.Join(err, os.RemoveAll(c.hookDir))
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
	c.in, c.output = bufio.NewReaderSize(c.conn, maxLine), tailOutput(pipe, p.Output)
	return c, nil
}

// exitGracePeriod is how long to wait for a process to exit by itself and for its final output to
// arrive.
const exitGracePeriod = 200 * time.Millisecond

// stop terminates the process. It returns the exit status if the trainer was started as a command,
// and "" otherwise.
func (c *process) stop() (end string) {
	_ = c.conn.Close() // closing the connection signals the trainer to exit
	if c.handshake != nil {
		<-c.handshake
	}
	defer os.RemoveAll(c.hookDir)
	if c.sharedFile != nil {
		c.sharedFile.remove()
	}
	c.output.finish()
	if c.cmd == nil {
		// If this fails, Program.Close removes the named pipe later, along with its directory.
		_ = os.Remove(c.log)
		return ""
	}
	kill(c.cmd)
	_ = c.cmd.Wait() // ignore the error: the exit status is read from ProcessState below
	return c.cmd.ProcessState.String()
}

// outputTail keeps the end of a trainer's output.
type outputTail struct {
	pipe *os.File
	done chan struct{}
	log  io.Writer // receives all output

	maxBytes, maxLines int
	// `last` holds the most recent output. Until the `done` channel is closed, only the goroutine
	// that reads the pipe may access this field.
	last []byte
}

// Limits on the trainer output that is included in an error.
const (
	tailBytes = 4096
	tailLines = 10
	tailRunes = 200
	// longTail multiplies the bytes and lines if Program.Output is set. A traceback through a
	// framework has dozens of lines, and the user's own code is near its start.
	longTail = 6
)

func tailOutput(pipe *os.File, log io.Writer) *outputTail {
	o := &outputTail{pipe: pipe, done: make(chan struct{}), log: io.Discard,
		maxBytes: tailBytes, maxLines: tailLines}
	if log != nil {
		o.log, o.maxBytes, o.maxLines = log, longTail*tailBytes, longTail*tailLines
	}
	go func() {
		defer close(o.done)
		_, _ = io.Copy(o, pipe) // runs until EOF, or until finish closes the pipe
	}()
	return o
}

func (o *outputTail) Write(b []byte) (int, error) {
	_, _ = o.log.Write(b) // keep reading after an error, or the process would block
	o.last = append(o.last, b[max(0, len(b)-o.maxBytes):]...)
	o.last = o.last[max(0, len(o.last)-o.maxBytes):]
	return len(b), nil
}

// finish waits briefly for the remaining output and closes the pipe.
func (o *outputTail) finish() {
	select {
	case <-o.done:
	case <-time.After(exitGracePeriod):
		// The goroutine that reads the output may still be blocked. On some systems, closing a
		// named pipe does not interrupt a read, so write a byte to wake the goroutine.
		_, _ = o.pipe.WriteString("\n")
	}
	_ = o.pipe.Close()
	<-o.done
}

// lines returns the last lines of output, without terminal control characters. Call it after
// finish.
func (o *outputTail) lines() []string {
	all := strings.FieldsFunc(string(o.last), func(r rune) bool { return r == '\n' || r == '\r' })
	all = all[max(0, len(all)-o.maxLines):]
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
