package updatecodec

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/fedavg"
)

// updatePass is one pass over an update.
type updatePass struct {
	*fedavg.Update
	rotated [][]float32 // see PendingUpdate
	seed    uint64
	random  *rand.ChaCha8 // nil until it is needed
}

// dither returns the random numbers with which the update is rounded.
//
// They must be secret. A node far below the unit sends mostly zeros, and its dither says where it
// can send anything else. So a coordinator that knew all dithers could find coordinates of the sum
// that belong to one node. They must also repeat, so that equal updates give equal models. So they
// follow from a hash of the update.
func (u *updatePass) dither() *rand.ChaCha8 {
	if u.random != nil {
		return u.random
	}
	h, le := sha256.New(), binary.LittleEndian
	b := le.AppendUint64([]byte("choir/dither/v1"), u.seed)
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
