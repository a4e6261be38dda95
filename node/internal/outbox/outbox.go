// Package outbox delivers a node's updates to the coordinators and records their outcomes. Open
// returns an Outbox.
//
// Before the first byte of an update is sent, its payload is saved on disk in the Spool, so that
// the node can resend the same bytes after a restart. The update is also listed in the Journal, a
// log that the node owner can read. The payload stays in the Spool until a coordinator returns a
// signed receipt or refusal for exactly that update.
package outbox

import (
	"log/slog"
	"path/filepath"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/memo"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Deps holds the dependencies of an Outbox.
type Deps struct {
	ID      *identity.Identity
	Client  *transport.Client
	State   provisionalState
	Metrics *Metrics
	Observe Observer
	Log     *slog.Logger
	Now     func() time.Time
}

// provisionalState manages the local training state that the node produces while it computes an
// update. That state must be discarded if the coordinators reject the update.
type provisionalState interface {
	// DiscardAttempt is called for each rejected update, before its payload is removed.
	DiscardAttempt(fedavg.Header) error
}

// Observer holds the node.Observer callbacks that the outbox invokes. Any field may be nil.
type Observer struct {
	Sending func(job string, round uint64, attempt uint32, payload []byte)
	Receipt func(r audit.Receipt, payload []byte)
	Refused func(r audit.Refusal)
}

// Outbox sends updates and records their outcomes. It is safe for concurrent use, except for the
// methods Record and Resume and the field HasUnacked. While a task is running, only the task's
// goroutine may use those three. At other times, only the polling goroutine may use them.
type Outbox struct {
	Spool   *Spool
	Journal *Journal
	// HasUnacked is true if a receipt or refusal is expected soon for an update in the Spool, so
	// that even a busy node must call Resume to request it. Resume updates it.
	HasUnacked bool

	deps  Deps
	retry retrySchedule
	// epochKeys caches the verification of each coordinator's key, which every task repeats. In a
	// cluster of more than seven, keys share slots and are verified again.
	epochKeys [7]memo.Last[signedEpochKey, bool]
}

// Open opens the spool and the journal in a node's directory. If durable is false, the spool is
// kept in memory and the journal skips fsync. Call Close when done.
func Open(dir string, dataKey *seal.Box, durable bool, deps Deps) (_ *Outbox, err error) {
	o := &Outbox{deps: deps}
	if o.Spool, err = openSpool(filepath.Join(dir, "spool"), dataKey.Sub("spool")); err != nil {
		return nil, err
	}
	if o.Journal, err = openJournal(dir); err != nil {
		return nil, err
	}
	if !durable {
		o.Spool.keepInMemory()
		o.Journal.noSync = true
	}
	return o, nil
}

// Close closes the journal.
func (o *Outbox) Close() error { return o.Journal.close() }
