// Package intake receives encrypted updates from nodes and verifies them.
//
// An upload (upload.go) is streamed straight to the spool (spool.go), which holds a few uploads in
// memory and the others in temporary files. It can resume after a broken connection. The complete
// envelope is then decrypted and checked against its round (verify.go); only a limited number are
// checked at once. The result is an Update, whose payload can be read repeatedly until Release is
// called.
//
//	u, err := in.Receive(stream, header, node, round, queue)
//	defer u.Release()
//	err = u.ReadPayload(add)
//
// The caller, package rounds, aggregates the updates and commits them through Raft.
package intake

import (
	"crypto/sha256"
	"sync/atomic"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/disk"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Config configures an Intake.
type Config struct {
	Dir  string // directory for the temporary files of uploads (the spool)
	Gate *disk.Gate
	Keys func() []*seal.EpochKey // returns the keys that can decrypt envelopes

	MaxBytes     int64 // maximum size of an envelope
	MaxInMemory  int64 // maximum total size of the envelopes that are not written to files
	MaxVerifying int   // maximum number of updates verified concurrently

	Progress Progress
	// Reserve is called before an upload is received. It returns an error if the upload would
	// exceed the limit on how many bytes one node may upload at once. The done function is called
	// when the upload has been processed.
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
	cfg   Config
	spool *spool
	// verifying is a semaphore that limits how many updates are verified concurrently.
	verifying Slots
	// verifiedCount is the number of finished verifications. An upload that is waiting to be
	// verified watches this counter to detect whether the coordinator is making progress.
	verifiedCount atomic.Int64
	budget        plaintextBudget
}

// Slots is a semaphore that limits the number of updates in a processing stage.
type Slots chan struct{}

// Round describes the round that an update is checked against.
type Round struct {
	State *state.State // provides the nodes' public keys
	Job   string
	Round *state.Round
	// Adder is used to check that the payload has the size and layout that the round expects.
	Adder updatecodec.Adder
	// ModelBytes is the size of the job's parameters. Envelopes may take as much memory.
	ModelBytes int64
}

// minEnvelopeMemory is the memory that envelopes may take even if the model is smaller.
const minEnvelopeMemory = 16 << 20

// Open creates an Intake. It deletes any files that an earlier process left in the spool.
func Open(cfg Config) (*Intake, error) {
	s, err := openSpool(cfg.Dir, cfg.Gate, spoolQuota)
	if err != nil {
		return nil, err
	}
	s.memoryLimit = cfg.MaxInMemory
	return &Intake{cfg: cfg, spool: s, verifying: make(Slots, cfg.MaxVerifying),
		budget: plaintextBudget{limit: maxPlaintextBytes}}, nil
}

// Receive reads the rest of a node's upload after the header h, and verifies the update. A
// *RefusedError means that the node is at fault.
//
// The semaphore `queue` limits the number of updates in progress. The update stays on disk until a
// slot is free, and then occupies that slot until Update.Release is called.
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
	u := &upload{intake: in, stream: stream, header: h, node: node,
		room: max(r.ModelBytes, minEnvelopeMemory)}
	return u.take(queue, func(envelope *spooledEnvelope) (*Update, error) {
		if j := r.State.Jobs[r.Job]; j == nil || !j.Declared().Central() {
			in.cfg.CountBytes(int(envelope.size()))
		}
		return in.verify(r, node, h, envelope)
	})
}

// envelopeLimit returns the maximum envelope size for a round: the maximum payload size plus an
// allowance for signatures and the framing of the age encryption format.
func (in *Intake) envelopeLimit(adder updatecodec.Adder) int64 {
	n := adder.Limit() + 4<<10
	return min(n+n/256, in.cfg.MaxBytes)
}

// Drop deletes what a node has uploaded for an attempt, so that the upload cannot resume. If
// Receive has already returned an Update for the upload, that Update stays readable until its
// Release method is called.
func (in *Intake) Drop(id attempt.ID, node string) { in.spool.drop(sender{id, node}) }

// DropAttempt is like Drop but applies to all nodes.
func (in *Intake) DropAttempt(id attempt.ID) { in.spool.dropAttempt(id) }

// SetMemory sets the limits on the total sizes of the envelopes and of the payloads in memory.
func (in *Intake) SetMemory(bytes int64) {
	in.spool.mu.Lock()
	in.spool.memoryLimit = bytes
	in.spool.mu.Unlock()
	in.budget.mu.Lock()
	defer in.budget.mu.Unlock()
	in.budget.limit = bytes
}
