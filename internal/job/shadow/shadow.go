// Package shadow sends a model down to nodes as differences. The server keeps the exact model, and
// a shadow of it that nodes train from. After a round it rounds the gap between the two to a grid,
// and both sides add that difference to the shadow. What the rounding misses stays in the gap, so
// later rounds make up for it.
//
//	difference, ok := shadow.Advance(file, exact, network) // the server
//	file, err := shadow.Apply(file, difference)            // a node; its file is now the server's
//
// A shadow is an ordinary model file. Both functions change its numbers in place, with the same
// bits on every processor. docs/internals/wire.md has the format of a difference.
//
// Trees are not rounded. Their differences are Edits, which lead from one exact file to the next.
package shadow

import (
	"bytes"
	"encoding/binary"

	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// MaxChain is the largest number of differences that a node applies to catch up.
const MaxChain = 128

// Budget returns the most bytes that the rounded part of a difference takes. That is 1.75 bits a
// parameter, which leaves room for envelopes within a fifteenth of float32. A small model gets up
// to 8 bits, within 4 KiB.
func Budget(parameters int) int {
	return max(int(int64(parameters)*7/32), min(parameters, 4<<10), 64)
}

// HasDiff reports whether a training round, from 1, ends with a rounded difference. After a round
// of trees or counts nodes get the exact model.
func HasDiff(a *fedavg.Algorithm, round uint64) bool {
	return a.Adaptive && !a.Counts(round)
}

// Advance moves the shadow in file toward the file of the exact model, and returns the difference.
// Running statistics are copied, since rounding could make a variance negative. ok is false if
// the files differ in more than their parameters, or hold huge numbers. file is then unchanged.
func Advance(file, exact []byte, network *model.Network) (difference []byte, ok bool) {
	from, to := bodyStart(exact), len(exact)-FrozenBytes(exact, network)
	if from == 0 || len(file) != len(exact) || !bytes.Equal(file[:from], exact[:from]) ||
		!bytes.Equal(file[to:], exact[to:]) {
		return nil, false
	}
	var running []model.Range
	if family.Part(network.Family()).Has(capability.Trainer) {
		m, err := model.DecodeAny(exact)
		if err != nil {
			return nil, false
		}
		running = m.External.Running()
	}
	if difference, ok = newResidual(file[from:to], exact[from:to], running).difference(); !ok {
		return nil, false
	}
	if _, err := Apply(file, difference); err != nil {
		panic(err) // a bug: this package has just written it
	}
	return difference, true
}

// FrozenBytes returns the number of bytes behind the trained ones in a model's file. They are
// frozen layers, or a trainer's frozen and personal tensors, the same in all models of a job.
func FrozenBytes(file []byte, network *model.Network) int {
	body := len(file) - bodyStart(file)
	return body - 4*min(network.Size()-network.Frozen(), body/4)
}

// bodyStart returns where the tensors of a safetensors file begin, or 0 if it is not such a file.
func bodyStart(file []byte) int {
	if len(file) < 8 || binary.LittleEndian.Uint64(file) > uint64(len(file)-8) {
		return 0
	}
	return 8 + int(binary.LittleEndian.Uint64(file))
}
