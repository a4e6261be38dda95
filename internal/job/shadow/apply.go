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
	version   = 1       // first byte of a quantised difference
	blockSize = 1 << 16 // number of integers that are entropy-coded together
)

var errTruncated = errors.New("the model difference is truncated, or has more values than " +
	"the model")

// Apply applies a chain of concatenated differences to a node's approximate copy of the model (the
// shadow model), and returns the result. The file argument holds that model's file. It is modified
// in place and returned, unless the chain contains a difference made by Edits. After an error, its
// content is undefined.
//
// A chain that was made for a different model does not always cause an error, so check the digest
// of the result.
func Apply(file, chain []byte) (_ []byte, err error) {
	a := applier{rest: chain}
	for i := 1; len(a.rest) > 0; i++ {
		switch from := bodyStart(file); {
		case i > MaxChain:
			return nil, fmt.Errorf("apply differences: the chain has more than %d differences", MaxChain)
		case from == 0:
			err = errors.New("the model to which the difference applies is not a valid model file")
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

// applier reads and applies a chain of differences.
type applier struct {
	rest  []byte
	steps []int32 // buffer for one block
}

// apply applies the next difference to a file's tensors.
func (a *applier) apply(body []byte) error {
	if len(a.rest) < 5 || a.rest[0] != version {
		return errors.New("the model difference is truncated or has an unknown format version")
	}
	step := math.Float32frombits(binary.LittleEndian.Uint32(a.rest[1:]))
	if !(step >= stepOf(minLevel) && step <= stepOf(maxLevel)) {
		return fmt.Errorf("the quantisation step %v is out of range", step)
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

// readSpan reads a count from the chain, and removes and returns that many float32 values from the
// front of body.
func (a *applier) readSpan(body *[]byte) ([]byte, error) {
	if span, ok := a.readItems(body, 4); ok {
		return span, nil
	}
	return nil, errTruncated
}

// readItems reads a count from the chain of differences. It then removes that many items, each
// width bytes long, from the front of *from and returns them. The from argument may point to the
// unread part of the chain itself.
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

// add reads an integer from the chain for each value in span, and adds that multiple of step to the
// value.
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
			// The explicit conversion prevents a fused multiply-add. Subtracting rather than adding
			// preserves negative zero.
			x[i] -= float32(float32(-q) * step)
		}
		span = span[copy(span, raw.Bytes(x)):] // x is a copy only if the file is not aligned
	}
	return nil
}
