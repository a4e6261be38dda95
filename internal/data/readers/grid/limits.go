package grid

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
)

// A file from somebody else may unpack to minAllowance bytes, or to maxRatio times its size. Most
// tables grow 3 to 30 times, sorted ones far more, and gzip's best is 1,030.
const (
	minAllowance = 16 << 20
	maxRatio     = 200
)

var (
	// ErrUnpacks is the error for a file beyond the limit.
	ErrUnpacks = fmt.Errorf("the file unpacks to more than %d MiB and more than %d times its size; "+
		"if it is genuine, give its rows as CSV without compression", minAllowance>>20, maxRatio)
	// ErrDamaged is wrapped by errors about a file that breaks the rules of its format.
	ErrDamaged = errors.New("the file is damaged or incomplete; copy or export it again")
	// ErrPanic is also wrapped if only Contain noticed the damage.
	ErrPanic = errors.New("a decoder stopped")
)

// Allowance is the number of bytes that a file may still unpack to.
type Allowance int64

// Unlimited is the allowance of a file that its owner gives. Memory and disk still bound it.
const Unlimited Allowance = math.MaxInt64

// Allow returns the allowance of a file of so many bytes.
func Allow(size int64) Allowance { return Allowance(max(minAllowance, maxRatio*size)) }

// Spend counts unpacked bytes.
func (a *Allowance) Spend(bytes int64) error {
	if bytes < 0 || bytes > int64(*a) {
		return ErrUnpacks
	}
	*a -= Allowance(bytes)
	return nil
}

// Gzip unpacks a stream, and fails as soon as the part that it has read is beyond the limit.
type Gzip struct {
	plain    *gzip.Reader
	packed   counter
	unpacked int64
	own      bool
}

// NewGzip first tries what r has buffered, so that a bomb is refused before any row of it is read.
// An owner's own file has no limit.
func NewGzip(r *bufio.Reader, own bool) (*Gzip, error) {
	if own {
		return newGzip(r, true)
	}
	head, _ := r.Peek(r.Size()) // an error recurs when the stream is read
	if trial, err := newGzip(bytes.NewReader(head), false); err == nil {
		if _, err := io.Copy(io.Discard, trial); errors.Is(err, ErrUnpacks) {
			return nil, err
		}
	}
	return newGzip(r, false)
}

func newGzip(r io.Reader, own bool) (z *Gzip, err error) {
	z = &Gzip{packed: counter{r: r}, own: own}
	z.plain, err = gzip.NewReader(&z.packed)
	return z, err
}

// Packed returns the number of compressed bytes that were read.
func (z *Gzip) Packed() int64 { return z.packed.bytes }

func (z *Gzip) Read(b []byte) (int, error) {
	if !z.own && z.unpacked > int64(Allow(z.Packed())) {
		return 0, ErrUnpacks
	}
	n, err := z.plain.Read(b)
	z.unpacked += int64(n)
	return n, err
}

type counter struct {
	r     io.Reader
	bytes int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.bytes += int64(n)
	return n, err
}
