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
	version   = 1       // format version: the first byte of an encoded, quantised model difference
	blockSize = 1 << 16 // number of integers that are entropy-coded together
)

var errTruncated = errors.New("the model difference is truncated, or has more values than " +
	"the model")

// Apply applies downloaded model differences to a node's copy of the model file, and returns the
// updated file. `chain` holds one or more concatenated differences.
//
// Apply normally modifies `file` in place and returns it. If a difference was created by [Edits],
// Apply returns a new slice instead. After an error, the content of `file` is undefined.
//
// Apply does not always detect a difference that was made for another model, so the caller must
// check the digest of the result.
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
		case a.rest[0] == versionTiles:
			err = a.applyTiles(file[from:])
		default:
			err = a.apply(file[from:])
		}
		if err != nil {
			return nil, fmt.Errorf("apply difference %d: %w", i, err)
		}
	}
	return file, nil
}

// applier decodes a sequence of model differences and applies them to a model file.
type applier struct {
	rest  []byte
	steps []int32 // reusable buffer for up to blockSize decoded integers
}

// apply decodes the next model difference and applies it to `body`, the tensor data of a model
// file.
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

// readSpan decodes a count n from the model difference, and returns the bytes of the model's next n
// float32 values. It removes those bytes from *body, which holds the model's remaining tensor data.
func (a *applier) readSpan(body *[]byte) ([]byte, error) {
	if span, ok := a.readItems(body, 4); ok {
		return span, nil
	}
	return nil, errTruncated
}

// readItems decodes a count n from a.rest, the unread part of the model difference. It then removes
// the first n items from *from and returns them. Each item is `width` bytes long. `from` may point
// to a.rest itself.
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

// add updates the float32 parameters in span. For each parameter, it decodes an integer q from the
// model difference and adds q × step.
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
			// Add q × step. The outer float32 conversion prevents a fused multiply-add, so the
			// result is the same on every processor. The code subtracts -q × step because a plain
			// addition would turn a parameter of -0 into +0 when q is 0.
			x[i] -= float32(float32(-q) * step)
		}
		// If the file is not aligned in memory, x is a copy of the start of `span`, so write the
		// new values back. Otherwise the two share memory, and the copy has no effect.
		span = span[copy(span, raw.Bytes(x)):]
	}
	return nil
}
