package rpc

import (
	"bytes"
	"crypto/sha256"
	"slices"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Most tasks repeat the same job and keys, and most receipts repeat the same certificate chain. To
// save bandwidth, a node sends the digests of the parts that it has cached, and the coordinator
// omits those parts.

// Limits on a node's poll request.
const (
	// maximum number of cached task parts, and of cached models, that a node lists
	MaxKnown       = 8
	MaxInlineBytes = 64 << 10 // maximum size of a model sent inline in the response
	// MinDerivedBytes is the minimum size of an initial model that a node computes from the job's
	// seed and statistics. It downloads smaller ones.
	MinDerivedBytes = 32 << 10
)

// Parts returns the parts of a task that a coordinator may omit. The parts share memory with t. To
// restore an omitted part, merge it into the task.
func Parts(t *choirv1.Task) []*choirv1.Task {
	return []*choirv1.Task{{Job: t.Job}, {Keys: t.Keys}}
}

// OmitParts shrinks a task by removing the job specification and the encryption keys if the node
// has already cached them. `known` lists the digests of the node's cached parts. OmitParts returns
// the digests of the parts that it removed.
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

// ChainDigest returns the digest that identifies a certificate chain.
func ChainDigest(chain [][]byte) []byte { return Digest(&choirv1.Receipt{Chain: chain}) }

// Digest identifies a message by the first 16 bytes of the SHA-256 of its encoding. If two versions
// of choir encode a message differently, the digests do not match and the message is simply sent in
// full.
func Digest(m proto.Message) []byte {
	// Marshal cannot fail for a message that was just decoded or is about to be sent.
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	sum := sha256.Sum256(encoded)
	return sum[:16]
}
