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

// An untrusted file may decompress to at most minAllowance bytes or maxRatio times its size,
// whichever is larger. For comparison, most tables expand by a factor of 3 to 30, and sorted tables
// by far more. The highest ratio that gzip can reach is 1,030.
const (
	minAllowance = 16 << 20
	maxRatio     = 200
)

var (
	// ErrUnpacks is returned for a file that exceeds the decompression limit.
	ErrUnpacks = fmt.Errorf("the file decompresses to more than %d MiB and more than %d times its "+
		"size; if you trust it, provide its rows as uncompressed CSV", minAllowance>>20, maxRatio)
	// ErrDamaged is wrapped by errors about a file that is corrupt or violates its format's
	// specification.
	ErrDamaged = errors.New("the file is damaged or incomplete; copy or export it again")
	// ErrPanic indicates that a decoder panicked (see [Contain]). An error that wraps ErrPanic also
	// wraps ErrDamaged.
	ErrPanic = errors.New("the decoder failed")
)

// Allowance is the number of bytes that may still be decompressed from a file.
type Allowance int64

// Unlimited is the allowance for a trusted file, one that users supply themselves. Memory and disk
// limits still apply.
const Unlimited Allowance = math.MaxInt64

// Allow returns the allowance for an untrusted file of size bytes.
func Allow(size int64) Allowance { return Allowance(max(minAllowance, maxRatio*size)) }

// Spend deducts decompressed bytes from the allowance. It returns ErrUnpacks if they exceed it.
func (a *Allowance) Spend(bytes int64) error {
	if bytes < 0 || bytes > int64(*a) {
		return ErrUnpacks
	}
	*a -= Allowance(bytes)
	return nil
}

// Gzip decompresses a gzip stream. It fails as soon as the output exceeds the allowance for the
// compressed bytes read so far.
type Gzip struct {
	plain    *gzip.Reader
	packed   counter
	unpacked int64
	own      bool
}

// NewGzip returns a reader that decompresses r. If `own` is true, the file is trusted and no size
// limit applies. Otherwise, NewGzip first tries decompressing the bytes that r has already
// buffered. This lets it reject a decompression bomb before any row is read.
func NewGzip(r *bufio.Reader, own bool) (*Gzip, error) {
	if own {
		return newGzip(r, true)
	}
	head, _ := r.Peek(r.Size()) // any error is returned again when the stream is read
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

// Packed returns the number of compressed bytes read so far.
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
