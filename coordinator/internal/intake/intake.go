// Package intake receives the sealed updates of nodes and verifies them.
//
// An upload (upload.go) is written to the spool (spool.go) from its first byte, so it needs no
// memory and resumes after a cut. When its turn has come, the envelope is decrypted and checked
// against the round that it answers (verify.go). The result is an Update, whose payload can be read
// again until it is released.
//
//	u, err := in.Receive(stream, header, node, round, queue)
//	defer u.Release()
//	err = u.ReadPayload(add)
//
// The package adds nothing up and proposes no commands; package rounds does both.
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
	Dir  string // of the spool
	Gate *disk.Gate
	Keys func() []*seal.EpochKey // that may open an envelope

	MaxBytes     int64 // of an envelope
	MaxVerifying int   // updates that are verified at once

	Progress Progress
	// Reserve counts the bytes that a node is sending, and refuses too many.
	Reserve func(node string, bytes int64) (done func(), err error)
	// CountBytes is called with the size of each envelope that has arrived whole.
	CountBytes func(bytes int)
}

// Progress hears how far uploads are, so that rounds wait for nodes on slow lines. Its methods are
// called concurrently.
type Progress interface {
	// NoteReceived is called after each chunk.
	NoteReceived(node string, upload *choirv1.Progress)
	// NoteWait is called when this coordinator makes an upload wait.
	NoteWait(node string, upload *choirv1.Progress)
}

// Intake receives the updates of all jobs at one coordinator. It is safe for concurrent use.
type Intake struct {
	cfg           Config
	spool         *spool
	verifying     Slots        // one for each update being verified
	verifiedCount atomic.Int64 // counts finished verifications, which shows that the queue moves
	budget        plaintextBudget
}

// Slots is a semaphore. Its capacity bounds a number of updates.
type Slots chan struct{}

// Round is the round that an update must answer.
type Round struct {
	State *state.State // has the keys of the nodes
	Job   string
	Round *state.Round
	Adder updatecodec.Adder // checks the payload's shape
}

// Open deletes what an earlier process left in the spool.
func Open(cfg Config) (*Intake, error) {
	s, err := openSpool(cfg.Dir, cfg.Gate, spoolQuota)
	if err != nil {
		return nil, err
	}
	return &Intake{cfg: cfg, spool: s, verifying: make(Slots, cfg.MaxVerifying),
		budget: plaintextBudget{limit: maxPlaintextBytes}}, nil
}

// Receive reads the rest of a node's upload after its header, and verifies it. The update waits in
// the spool for one of the queue's slots, and keeps that until it is released. A *RefusedError
// means that the node is at fault.
func (in *Intake) Receive(
	stream choirv1.Nodes_UploadServer, h *choirv1.UploadHeader, node string, r Round, queue Slots,
) (*Update, error) {
	if limit := in.envelopeLimit(r.Adder); h.Size == 0 || h.Size > uint64(limit) {
		return nil, refuse(audit.ReasonShape, "envelope of %d bytes, want 1 to %d", h.Size, limit)
	}
	if n := len(h.Envelope); n != 0 && n != sha256.Size {
		return nil, refuse(audit.ReasonEncoding, "the envelope's digest has %d bytes", n)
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

// envelopeLimit returns the largest envelope that a round accepts: its largest payload, with room
// for signatures and age's framing.
func (in *Intake) envelopeLimit(adder updatecodec.Adder) int64 {
	n := adder.Limit() + 4<<10
	return min(n+n/256, in.cfg.MaxBytes)
}

// Drop deletes what a node has sent for an attempt, so that it cannot resume. An update that is not
// released yet stays readable.
func (in *Intake) Drop(id attempt.ID, node string) { in.spool.drop(sender{id, node}) }

// DropAttempt is Drop for all nodes.
func (in *Intake) DropAttempt(id attempt.ID) { in.spool.dropAttempt(id) }

// SetMemory replaces the bound on the bytes of all payloads in memory.
func (in *Intake) SetMemory(bytes int64) {
	in.budget.mu.Lock()
	defer in.budget.mu.Unlock()
	in.budget.limit = bytes
}
