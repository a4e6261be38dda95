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

// OpenOrPipe is Open, but the path - stands for standard input. The size of a pipe is 0. Reading it
// ends with ctx, and fails if the text was cut off.
func OpenOrPipe(ctx context.Context, path string) (io.ReadSeekCloser, int64, error) {
	if path != "-" {
		return Open(path)
	}
	if info, err := os.Stdin.Stat(); err == nil && info.Mode().IsRegular() {
		return os.Stdin, info.Size(), nil
	}
	if cli.IsTerminal(os.Stdin) {
		return nil, 0, usererr.Usage("standard input is a terminal, not rows",
			"put the program that writes them in front: cat rows.csv | choir data import -")
	}
	return newPipe(ctx, os.Stdin), 0, nil
}

// PipeError returns why a pipe from OpenOrPipe was refused; nil for other files. Errors of those
// who read the pipe may only be its effects.
func PipeError(file io.Reader) error {
	if p, ok := file.(*pipe); ok && p.err.Load() != nil {
		return *p.err.Load()
	}
	return nil
}

// pipe is the output of another program, whose exit status is unknown.
type pipe struct {
	*io.PipeReader
	err atomic.Pointer[error]
}

// newPipe copies in a goroutine, because nothing interrupts a read of standard input.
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

// streamEnds remembers how a stream begins and ends.
type streamEnds struct {
	head []byte // up to 8 bytes
	last byte   // the last one that is no blank, and no half of an ASCII character in UTF-16
}

func (e *streamEnds) Write(b []byte) (int, error) {
	e.head = append(e.head, b[:min(len(b), 8-len(e.head))]...)
	if text := bytes.TrimRight(b, "\x00 "); len(text) > 0 {
		e.last = text[len(text)-1]
	}
	return len(b), nil
}

// selfCheckingMagics are the beginnings of gzip, xlsx and Parquet, whose readers notice a missing
// end.
var selfCheckingMagics = []string{"\x1f\x8b", "PK\x03\x04", "PAR1"}

// check refuses a stream that an exporter has probably not finished.
func (e *streamEnds) check() error {
	begins := func(with string) bool { return bytes.HasPrefix(e.head, []byte(with)) }
	switch {
	case len(e.head) == 0:
		return newCutPipeError("standard input is empty", "")
	case e.last == '\n' || e.last == '\r' || slices.ContainsFunc(selfCheckingMagics, begins):
		return nil
	case begins("{") && e.last == '}', begins("[") && e.last == ']':
		return nil
	}
	return newCutPipeError("standard input ends in the middle of a line",
		" If not, end its output with a line break")
}

// CutPipeError says that a pipe has ended too early. Its hint is for an import.
type CutPipeError struct {
	error
	Advice string // the hint for other commands
}

func newCutPipeError(text, more string) error {
	advice := "did the program before the | fail?" + more
	err := usererr.WithHint(errors.New(text), "nothing was imported; "+advice)
	return &CutPipeError{err, advice}
}

func (e *CutPipeError) Unwrap() error { return e.error }
