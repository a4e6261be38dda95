package updatecodec

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/tiles"
)

// updatePass holds the state for one sequential read of an update during masking. It includes the
// random generator for rounding the update's values.
type updatePass struct {
	*fedavg.Update
	rotated    [][]float32 // if not nil, the randomly rotated vectors to send instead of Update.Vectors
	held       *tiles.Held // the update's tiles, or nil
	overflowed atomic.Bool // whether a value of the tiles did not fit into its lane
	seed       uint64
	random     *rand.ChaCha8 // created on first use
}

// dither returns the random generator for the stochastic rounding of the update.
//
// The random numbers must be secret. If a node's values are far smaller than the rounding step,
// most of them round to zero. The random numbers determine which values do not. A coordinator that
// knew every node's random numbers could therefore find coordinates of the sum that come from a
// single node.
//
// The random numbers must also be reproducible, so that equal updates give equal models. To meet
// both requirements, they are derived from a hash of the update.
func (u *updatePass) dither() *rand.ChaCha8 {
	if u.random != nil {
		return u.random
	}
	h, le := sha256.New(), binary.LittleEndian
	b := le.AppendUint64([]byte("choir/dither/v1"), u.seed)
	if u.held != nil {
		b = append(b, u.held.Key[:]...)
	}
	for _, s := range u.Scalars {
		b = le.AppendUint64(b, uint64(s))
	}
	for _, v := range u.Vectors {
		for part := range slices.Chunk(v, chunkSize) {
			h.Write(b)
			b = b[:0]
			for _, q := range part {
				b = le.AppendUint32(b, uint32(q))
			}
		}
	}
	for _, v := range u.rotated {
		for part := range slices.Chunk(v, chunkSize) {
			h.Write(b)
			b = b[:0]
			for _, x := range part {
				b = le.AppendUint32(b, math.Float32bits(x))
			}
		}
	}
	h.Write(b)
	u.random = rand.NewChaCha8([32]byte(h.Sum(nil)))
	return u.random
}
