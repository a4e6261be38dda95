package rowsfile

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync/atomic"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
)

// OpenOrPipe is like Open but reads standard input if path is "-". The size of a pipe is reported
// as 0. Reading from a pipe fails when ctx is done, or if the input appears to be truncated.
func OpenOrPipe(ctx context.Context, path string) (io.ReadSeekCloser, int64, error) {
	if path != "-" {
		return Open(path)
	}
	if info, err := os.Stdin.Stat(); err == nil && info.Mode().IsRegular() {
		return os.Stdin, info.Size(), nil
	}
	if cli.IsTerminal(os.Stdin) {
		return nil, 0, usererr.Usage("standard input is a terminal; expected rows from a pipe",
			"pipe the rows into choir, as in: cat rows.csv | choir data import -")
	}
	return newPipe(ctx, os.Stdin), 0, nil
}

// PipeError returns the reason why a reader from OpenOrPipe rejected its standard input, for
// example because the input was truncated. It returns nil if the input was not rejected, or if the
// reader is not such a pipe. Callers should prefer this error to a parse error, which may only be a
// consequence of it.
func PipeError(file io.Reader) error {
	if p, ok := file.(*pipe); ok && p.err.Load() != nil {
		return *p.err.Load()
	}
	return nil
}

// pipe reads the output of another program. That program's exit status is not available, so a
// failure can be detected only from the data.
type pipe struct {
	*io.PipeReader
	err atomic.Pointer[error]
}

// newPipe returns a pipe that reads from r. It copies in a goroutine, because a read from standard
// input cannot be interrupted.
func newPipe(ctx context.Context, r io.Reader) *pipe {
	out, in := io.Pipe()
	p := &pipe{PipeReader: out}
	stop := context.AfterFunc(ctx, func() { in.CloseWithError(ctx.Err()) })
	go func() {
		defer stop()
		var seen streamEnds
		_, err := io.Copy(io.MultiWriter(in, &seen), r)
		if cut := seen.check(); err == nil && cut != nil {
			err = cut
			p.err.Store(&cut)
		}
		in.CloseWithError(err)
	}()
	return p
}

func (*pipe) Seek(int64, int) (int64, error) { return 0, errors.ErrUnsupported }

// streamEnds is a writer that records the first bytes and the last byte of a stream.
type streamEnds struct {
	head []byte // the first bytes of the stream, at most 8
	last byte   // last byte that is not a space or NUL (UTF-16 pads ASCII with NUL)
}

func (e *streamEnds) Write(b []byte) (int, error) {
	e.head = append(e.head, b[:min(len(b), 8-len(e.head))]...)
	if text := bytes.TrimRight(b, "\x00 "); len(text) > 0 {
		e.last = text[len(text)-1]
	}
	return len(b), nil
}

// selfCheckingMagics are the magic numbers of gzip, xlsx and Parquet. The readers of these formats
// detect truncation themselves.
var selfCheckingMagics = []string{"\x1f\x8b", "PK\x03\x04", "PAR1"}

// check returns an error if the stream is empty or appears to be truncated.
func (e *streamEnds) check() error {
	begins := func(with string) bool { return bytes.HasPrefix(e.head, []byte(with)) }
	switch {
	case len(e.head) == 0:
		return newCutPipeError("standard input is empty", " If it only found no rows, make it print "+
			"the header anyway; see docs/how-to/databases.md")
	case e.last == '\n' || e.last == '\r' || slices.ContainsFunc(selfCheckingMagics, begins):
		return nil
	case begins("{") && e.last == '}', begins("[") && e.last == ']':
		return nil
	}
	return newCutPipeError("standard input ends in the middle of a line",
		" If it succeeded, make sure that its output ends with a line break")
}

// CutPipeError reports that the input from a pipe was truncated. The wrapped error has a hint that
// is meant for `choir data import`. Other commands should show the hint in the Advice field
// instead.
type CutPipeError struct {
	error
	Advice string // hint for commands other than `choir data import`
}

func newCutPipeError(text, more string) error {
	advice := "did the previous command in the pipeline fail?" + more
	err := usererr.WithHint(errors.New(text), "nothing was imported; "+advice)
	return &CutPipeError{err, advice}
}

func (e *CutPipeError) Unwrap() error { return e.error }
