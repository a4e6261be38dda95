// Package shadow compresses model downloads by sending nodes quantised differences. The
// coordinators keep the exact model and an approximation of it, called the shadow. Nodes train from
// the shadow. After each round, a coordinator subtracts the shadow from the exact model and
// quantises the result (the residual). Coordinators and nodes both add this quantised difference to
// their shadow. The quantisation error stays in the residual, so later rounds correct it (error
// feedback).
//
//	difference, ok := shadow.Advance(file, exact, network, plan) // on a coordinator
//	file, err := shadow.Apply(file, difference)            // on a node, with the same result
//
// A shadow is an ordinary model file. Both functions update its parameters in place, with
// bit-identical results on every processor. proto/wire.md describes the format of a
// difference.
//
// Tree models are not quantised. For them, the function Edits computes an exact difference between
// two model files.
package shadow

import (
	"bytes"
	"encoding/binary"

	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// MaxChain is the maximum number of model differences that a node applies in sequence to catch up
// after it has missed some rounds.
const MaxChain = 128

// Budget returns the maximum size in bytes of the quantised values in a model difference. It allows
// 1.75 bits per parameter. With protocol overhead, a download is then at most 1/15 of the float32
// model's size. A small model may use 8 bits per parameter, as long as the total stays within 4
// KiB.
func Budget(parameters int) int {
	return max(int(int64(parameters)*7/32), min(parameters, 4<<10), 64)
}

// HasDiff reports whether nodes download the result of a training round as a quantised difference.
// Rounds are numbered from 1. The result is false if the job does not use the adaptive codec. It is
// also false for a round that builds trees or a recommender's item counts, because nodes receive
// those exactly.
func HasDiff(a *fedavg.Algorithm, round uint64) bool {
	return a.Adaptive && !a.Counts(round)
}

// Advance moves the nodes' approximate model (the shadow) towards the exact model, and returns the
// difference that it applied. `file` is the shadow's model file and is modified in place. `plan`
// holds the next round's tiles. Without tiles, all parameters share one step. Running statistics,
// such as BatchNorm's, are then copied exactly, because rounding could make a variance negative.
//
// ok is false, and nothing is modified, if the two files differ in anything other than their
// trained parameters, or if a parameter's magnitude exceeds 2^100.
func Advance(
	file, exact []byte, network *model.Network, plan *tiles.Plan,
) (difference []byte, ok bool) {
	from := bodyStart(exact)
	to := len(exact) - FrozenBytes(exact, network)
	if from == 0 || len(file) != len(exact) || !bytes.Equal(file[:from], exact[:from]) ||
		!bytes.Equal(file[to:], exact[to:]) {
		return nil, false
	}
	if plan != nil {
		tensors := trainedTensors(exact, to-from, network)
		return advanceTiles(file[from:to], exact[from:to], tensors, plan)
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
		panic(err) // unreachable: this package has just encoded the difference
	}
	return difference, true
}

// FrozenBytes returns the number of bytes that follow the trained parameters in a model file. They
// hold frozen layers, or an external trainer's frozen and personal tensors, and are the same in all
// models of a job.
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
