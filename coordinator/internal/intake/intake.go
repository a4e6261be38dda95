// Package intake receives encrypted updates from nodes and verifies them.
//
// An upload (upload.go) is streamed straight to the spool (spool.go), a directory of temporary
// files, so it is not held in memory and can resume after a broken connection. When a slot is free,
// the envelope is decrypted and checked against its round (verify.go). The result is an Update,
// whose payload can be read repeatedly until Release is called.
//
//	u, err := in.Receive(stream, header, node, round, queue)
//	defer u.Release()
//	err = u.ReadPayload(add)
//
// Package rounds uses this package. It aggregates the updates and proposes the Raft commands.
package intake

import (
	"crypto/sha256"
	"sync/atomic"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/job/updatecodec"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Config configures an Intake.
type Config struct {
	Dir  string // the spool directory
	Gate *disk.Gate
	Keys func() []*seal.EpochKey // returns the keys that can decrypt envelopes

	MaxBytes     int64 // maximum size of an envelope
	MaxVerifying int   // maximum number of updates verified concurrently

	Progress Progress
	// Reserve counts an upload towards the node's limit on bytes in transit. It returns an error if
	// the limit is exceeded.
	Reserve func(node string, bytes int64) (done func(), err error)
	// CountBytes is called with the size of each completely received envelope.
	CountBytes func(bytes int)
}

// Progress is notified of upload progress, so that rounds can wait for nodes with slow connections.
// Its methods are called concurrently.
type Progress interface {
	// NoteReceived is called after each chunk.
	NoteReceived(node string, upload *choirv1.Progress)
	// NoteWait is called when this coordinator delays an upload because it is busy.
	NoteWait(node string, upload *choirv1.Progress)
}

// Intake receives the updates of all jobs at one coordinator. It is safe for concurrent use.
type Intake struct {
	cfg           Config
	spool         *spool
	verifying     Slots        // holds one slot for each update being verified
	verifiedCount atomic.Int64 // finished verifications; shows that the queue is advancing
	budget        plaintextBudget
}

// Slots is a semaphore that limits the number of updates in a processing stage.
type Slots chan struct{}

// Round describes the round that an update is checked against.
type Round struct {
	State *state.State // provides the nodes' public keys
	Job   string
	Round *state.Round
	Adder updatecodec.Adder // checks the payload's shape
}

// Open creates an Intake. It deletes any files that an earlier process left in the spool.
func Open(cfg Config) (*Intake, error) {
	s, err := openSpool(cfg.Dir, cfg.Gate, spoolQuota)
	if err != nil {
		return nil, err
	}
	return &Intake{cfg: cfg, spool: s, verifying: make(Slots, cfg.MaxVerifying),
		budget: plaintextBudget{limit: maxPlaintextBytes}}, nil
}

// Receive reads the part of a node's upload that follows the header h, and verifies the update. The
// update waits in the spool until the given queue has a free slot, and holds that slot until
// Release is called. A *RefusedError means that the node is at fault.
func (in *Intake) Receive(
	stream choirv1.Nodes_UploadServer, h *choirv1.UploadHeader, node string, r Round, queue Slots,
) (*Update, error) {
	if limit := in.envelopeLimit(r.Adder); h.Size == 0 || h.Size > uint64(limit) {
		return nil, refuse(audit.ReasonShape, "the envelope has %d bytes; expected 1 to %d",
			h.Size, limit)
	}
	if n := len(h.Envelope); n != 0 && n != sha256.Size {
		return nil, refuse(audit.ReasonEncoding, "the envelope's digest has %d bytes; expected a "+
			"SHA-256 digest of 32 bytes", n)
	}
	done, err := in.cfg.Reserve(node, int64(h.Size))
	if err != nil {
		return nil, err
	}
	defer done()
	u := &upload{intake: in, stream: stream, header: h, node: node}
	return u.take(queue, func(envelope *spooledEnvelope) (*Update, error) {
		in.cfg.CountBytes(int(envelope.size()))
		return in.verify(r, node, h, envelope)
	})
}

// envelopeLimit returns the maximum envelope size for a round: the maximum payload size plus an
// allowance for signatures and the framing of the age encryption format.
func (in *Intake) envelopeLimit(adder updatecodec.Adder) int64 {
	n := adder.Limit() + 4<<10
	return min(n+n/256, in.cfg.MaxBytes)
}

// Drop deletes what a node has uploaded for an attempt, so that the upload cannot resume. An Update
// stays readable until its Release method is called.
func (in *Intake) Drop(id attempt.ID, node string) { in.spool.drop(sender{id, node}) }

// DropAttempt is like Drop but applies to all nodes.
func (in *Intake) DropAttempt(id attempt.ID) { in.spool.dropAttempt(id) }

// SetMemory sets the limit on the total size of the payloads cached in memory.
func (in *Intake) SetMemory(bytes int64) {
	in.budget.mu.Lock()
	defer in.budget.mu.Unlock()
	in.budget.limit = bytes
}
