// Package traffic estimates the bytes of a job's rounds before it runs.
package traffic

import (
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	choirv1 "choir.example/proto/choir/v1"
)

// Cost estimates the bytes of one node in a training round.
type Cost struct {
	First, Down int64 // the download of a node's first round, and of the later ones
	Up          int64
	UpperBound  bool // updates leave out their zeros, so Up may be far too high
}

// envelopeBytes is about what tasks, signatures, keys and receipts add in each direction.
const envelopeBytes = 2000

// Of estimates the bytes of a job's second round, or of its only one.
func Of(j jobspec.Job) Cost {
	c := Cost{First: j.ModelBytes(), Down: j.ModelBytes(), Up: j.UpdateBytes(), UpperBound: j.Sparse}
	if shadow.HasDiff(j.Algorithm, 2) {
		c.Down += int64(shadow.Budget(j.Size())) - 4*int64(j.Network.Size())
	} else if shadow.IsAppendOnly(j.Algorithm) { // of a hundred trees, one is new, and one's splits change
		c.Down /= 50
	} else {
		c.Down -= 4 * int64(j.Network.Frozen())
	}
	if j.Masks().On {
		c.Up, c.UpperBound = j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 2, 0).TypicalBytes(), false
	}
	c.First, c.Down, c.Up = c.First+envelopeBytes, c.Down+envelopeBytes, c.Up+envelopeBytes
	return c
}

// costlyRoundBytes is the number of bytes from which a round takes seconds on a shop's line.
const costlyRoundBytes = 256 << 10

// BenefitsFromCodec reports whether the job lacks the adaptive codec, and would gain much from it.
func BenefitsFromCodec(j jobspec.Job) bool {
	c, coded := Of(j), *j.Algorithm
	coded.Adaptive = true
	return !j.Adaptive && shadow.HasDiff(&coded, 2) && c.Down+c.Up >= costlyRoundBytes
}
