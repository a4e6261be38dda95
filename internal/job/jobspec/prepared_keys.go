package jobspec

import (
	"crypto/sha256"

	"choir.example/internal/encoding/canon"
	choirv1 "choir.example/proto/choir/v1"
)

// PreparedKeysDigest returns the digest that nodes sign when they exchange secure aggregation keys
// in advance, for an attempt that has not started yet. The digest covers that attempt, and the
// federation, job and round kind of task t. It takes the place of WorkDigest, which also covers the
// model.
func PreparedKeysDigest(t *choirv1.Task, attempt *choirv1.RoundKey) [32]byte {
	var w canon.Writer
	w.String("choir/ahead/v1")
	w.String(t.GetCluster())
	w.String(attempt.GetJob())
	w.Uint(attempt.GetRound())
	w.Uint(uint64(attempt.GetAttempt()))
	w.Int(int64(t.GetKind()))
	w.Bytes(workOf(t.GetJob()))
	return sha256.Sum256(w.Buf)
}
