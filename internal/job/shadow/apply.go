package shadow

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/encoding/entropy"
	"choir.example/internal/encoding/raw"
)

const (
	version   = 1       // first byte of a rounded difference
	blockSize = 1 << 16 // integers that are coded together
)

var errTruncated = errors.New("it is cut short, or longer than the model")

// Apply adds a chain of differences, one behind the other, to the shadow in file, and returns the
// result. Unless the chain has edits, that is file itself. After an error file is spoilt. A chain
// for another shadow need not be an error: check the digest of the result.
func Apply(file, chain []byte) (_ []byte, err error) {
	a := applier{rest: chain}
	for i := 1; len(a.rest) > 0; i++ {
		switch from := bodyStart(file); {
		case i > MaxChain:
			return nil, fmt.Errorf("apply differences: there are more than %d", MaxChain)
		case from == 0:
			err = errors.New("the shadow is not a model file")
		case a.rest[0] == versionEdits:
			file, err = a.edit(file)
		default:
			err = a.apply(file[from:])
		}
		if err != nil {
			return nil, fmt.Errorf("apply difference %d: %w", i, err)
		}
	}
	return file, nil
}

// applier reads a chain.
type applier struct {
	rest  []byte
	steps []int32 // of one block
}

// apply applies the next difference to a file's tensors.
func (a *applier) apply(body []byte) error {
	if len(a.rest) < 5 || a.rest[0] != version {
		return errors.New("it is cut short, or of an unknown version")
	}
	step := math.Float32frombits(binary.LittleEndian.Uint32(a.rest[1:]))
	if !(step >= stepOf(minLevel) && step <= stepOf(maxLevel)) {
		return fmt.Errorf("its step is %v", step)
	}
	for a.rest = a.rest[5:]; ; {
		rounded, err := a.readSpan(&body)
		if err == nil {
			err = a.add(rounded, step)
		}
		if err != nil {
			return err
		}
		copied, err := a.readSpan(&body)
		if err != nil || len(rounded)+len(copied) == 0 {
			return err
		}
		if copy(copied, a.rest) < len(copied) {
			return errTruncated
		}
		a.rest = a.rest[len(copied):]
	}
}

// readSpan reads a count, and cuts that many numbers off the front of body.
func (a *applier) readSpan(body *[]byte) ([]byte, error) {
	if span, ok := a.readItems(body, 4); ok {
		return span, nil
	}
	return nil, errTruncated
}

// readItems reads a count, and cuts that many items of a width off the front of some bytes. These
// may be the rest of the chain.
func (a *applier) readItems(from *[]byte, width uint64) (front []byte, ok bool) {
	n, size := binary.Uvarint(a.rest)
	if size <= 0 {
		return nil, false
	}
	a.rest = a.rest[size:]
	if n > uint64(len(*from))/width {
		return nil, false
	}
	front, *from = (*from)[:width*n], (*from)[width*n:]
	return front, true
}

// add moves each number of a span by the steps that the chain has for it.
func (a *applier) add(span []byte, step float32) (err error) {
	for len(span) > 0 {
		n := min(blockSize, len(span)/4)
		a.steps = slices.Grow(a.steps[:0], n)
		steps := a.steps[:n]
		if a.rest, err = entropy.Decode(steps, a.rest); err != nil {
			return err
		}
		x := raw.Floats(span[:4*len(steps)])
		for i, q := range steps {
			// The conversion forbids a fused multiply-add. Subtracting keeps a negative zero.
			x[i] -= float32(float32(-q) * step)
		}
		span = span[copy(span, raw.Bytes(x)):] // x is a copy only if the file is not aligned
	}
	return nil
}
