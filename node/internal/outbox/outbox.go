// Package outbox takes a node's updates to the coordinators, and keeps account of them.
//
// A payload is durable in the Spool before its first byte leaves, so that a restart sends the same
// bytes. The Journal names it before that, too. The payload stays until a coordinator's signed
// answer about exactly this update arrives.
package outbox

import (
	"log/slog"
	"path/filepath"
	"time"

	"choir.example/fedavg"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Deps are the collaborators of an Outbox.
type Deps struct {
	ID      *identity.Identity
	Client  *transport.Client
	State   provisionalState
	Metrics *Metrics
	Observe Observer
	Log     *slog.Logger
	Now     func() time.Time
}

// provisionalState is what an update has left on the node, to be kept only if the update counts.
type provisionalState interface {
	// DiscardAttempt is called for each refused update, before its payload is removed.
	DiscardAttempt(fedavg.Header) error
}

// Observer has the events of node.Observer that happen here. Any field may be nil.
type Observer struct {
	Sending func(job string, round uint64, attempt uint32, payload []byte)
	Receipt func(r audit.Receipt, payload []byte)
	Refused func(r audit.Refusal)
}

// Outbox sends updates and settles their outcomes. Record, Resume and HasUnacked belong to the
// goroutine of the task under way, or without one to the goroutine that polls. The rest is safe for
// concurrent use.
type Outbox struct {
	Spool   *Spool
	Journal *Journal
	// HasUnacked says that the spool has updates to ask about. Resume clears it.
	HasUnacked bool

	deps Deps
}

// Open opens the spool and the journal in a node's directory. Unless they are durable, the spool is
// in memory and the journal does not wait for the disk. Close releases them.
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
