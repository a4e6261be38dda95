package jobspec

import (
	"crypto/sha256"

	"choir.example/internal/encoding/canon"
	choirv1 "choir.example/proto/choir/v1"
)

// PreparedKeysDigest replaces WorkDigest when nodes sign their keys for an attempt that has not
// opened yet. It covers the federation, job and round kind of task t, and the given attempt, but no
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
