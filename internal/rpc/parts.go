package rpc

import (
	"bytes"
	"crypto/sha256"
	"slices"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Most tasks repeat their job and their keys, and receipts their signer's chain. A node names those
// that it has by their digests, and coordinators leave them out.

// Limits of what a poll may name and ask for.
const (
	MaxKnown       = 8        // parts, and models
	MaxInlineBytes = 64 << 10 // bytes
)

// Parts returns the parts of a task that may be left out. They share its memory. To restore one,
// merge it into the task.
func Parts(t *choirv1.Task) []*choirv1.Task {
	return []*choirv1.Task{{Job: t.Job}, {Keys: t.Keys}}
}

// OmitParts removes the known parts from a task, and returns their digests.
func OmitParts(t *choirv1.Task, known [][]byte) (omitted [][]byte) {
	if known = known[:min(len(known), MaxKnown)]; len(known) == 0 {
		return nil
	}
	for _, part := range Parts(t) {
		digest := Digest(part)
		if !slices.ContainsFunc(known, func(d []byte) bool { return bytes.Equal(d, digest) }) {
			continue
		}
		omitted = append(omitted, digest)
		if part.Job != nil {
			t.Job = nil
		} else {
			t.Keys = nil
		}
	}
	return omitted
}

// ChainDigest names a chain of certificates.
func ChainDigest(chain [][]byte) []byte { return Digest(&choirv1.Receipt{Chain: chain}) }

// Digest names a message by the first half of its SHA-256. Programs that encode it differently only
// save nothing.
func Digest(m proto.Message) []byte {
	// It cannot fail for a message that was decoded before, or is about to be sent.
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	sum := sha256.Sum256(encoded)
	return sum[:16]
}
