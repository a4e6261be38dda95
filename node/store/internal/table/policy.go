package table

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/privacy/seal"
)

// Files in the node's directory that all tables share. They outlive the tables, so that an erasure
// also applies to new and restored tables.
const (
	// ErasedFileName is the file that holds the tombstones.
	ErasedFileName = "store.erased"
	ExpiryFileName = "store.expiry"
)

// Policy holds the data removal rules that all tables of a node share: the tombstones of erased row
// owners, the suspended owners and the retention periods. It is safe for concurrent use.
type Policy struct {
	dir string
	box *seal.Box

	// IgnoresSplitBy is true on a device, whose few rows may all be from one day.
	IgnoresSplitBy atomic.Bool

	tombstones atomic.Pointer[forget.Tombstones]
	keep       atomic.Pointer[Keep]
	expiry     atomic.Pointer[ExpiryState]

	// The `suspended` field lists the row owners whose rows are hidden but not destroyed. Each
	// owner is represented by the tombstone of an unfinished erasure. The list is never saved to
	// disk.
	suspended atomic.Pointer[forget.Tombstones]
	// keepSuspended is true if rows that were hidden by an earlier suspension must stay hidden,
	// even if their owner is no longer in p.suspended. See Policy.Suspend.
	keepSuspended atomic.Bool

	// lostTombstones is the error to report if Load found no intact copy of the tombstones.
	lostTombstones error
	lostExpiry     bool // Load found no intact copy of ExpiryFileName

	saving sync.Mutex    // serialises updates of tombstones
	linked chan struct{} // see Linked
}

// NewPolicy returns a Policy that keeps all rows. dir is the node's directory, and box holds the
// encryption key of the node's stores.
func NewPolicy(dir string, box *seal.Box) *Policy {
	p := &Policy{dir: dir, box: box.Sub("forgetting"), linked: make(chan struct{}, 1)}
	p.tombstones.Store(new(forget.Tombstones))
	p.suspended.Store(new(forget.Tombstones))
	p.expiry.Store(new(ExpiryState))
	p.keep.Store(&Keep{Now: time.Now, Machine: time.Now})
	return p
}

// Load reads the tombstones and the expiry state from disk.
func (p *Policy) Load() error {
	plain, _, err := p.file(ErasedFileName).Read()
	if errors.Is(err, sealedfile.ErrLost) {
		p.lostTombstones, err = tombstonesLost(err, p.file(ErasedFileName)), nil
	}
	var stones forget.Tombstones
	if err == nil {
		stones, err = forget.Decode(plain)
	}
	if err != nil {
		return fmt.Errorf("read the list of erased customers: %w", err)
	}
	state := &ExpiryState{}
	err = p.file(ExpiryFileName).ReadJSON(state)
	p.lostExpiry = errors.Is(err, sealedfile.ErrLost)
	if err != nil && !p.lostExpiry {
		return fmt.Errorf("read the saved clock state for row expiry: %w", err)
	}
	p.tombstones.Store(&stones)
	p.expiry.Store(state)
	return nil
}

func (p *Policy) file(name string) sealedfile.Mirrored {
	return sealedfile.MirroredIn(p.dir, name, p.box)
}

func (p *Policy) write(name string, plain []byte) error {
	return engine.DiskError(p.file(name).Write(plain))
}

// Tombstones returns the current tombstones.
func (p *Policy) Tombstones() forget.Tombstones { return *p.tombstones.Load() }

// LostTombstones returns an error if Load found no intact copy of the tombstones.
func (p *Policy) LostTombstones() error { return p.lostTombstones }

// UpdateTombstones replaces the tombstones with the result of the given function. It writes the new
// tombstones to disk before it makes them visible.
func (p *Policy) UpdateTombstones(how func(forget.Tombstones) forget.Tombstones) error {
	if p.lostTombstones != nil {
		return p.lostTombstones
	}
	p.saving.Lock()
	defer p.saving.Unlock()
	next := how(p.Tombstones())
	if err := p.write(ErasedFileName, next.Encode()); err != nil {
		return err
	}
	p.tombstones.Store(&next)
	return nil
}

// Linked returns a channel that receives a value after a session or record was linked to an erased
// customer, or its rows were destroyed.
func (p *Policy) Linked() <-chan struct{} { return p.linked }

// link is like UpdateTombstones, and also signals Linked.
func (p *Policy) link(how func(forget.Tombstones) forget.Tombstones) error {
	if err := p.UpdateTombstones(how); err != nil {
		return err
	}
	p.SignalLinked()
	return nil
}

// SignalLinked sends a value to Linked, unless one is waiting there.
func (p *Policy) SignalLinked() {
	select {
	case p.linked <- struct{}{}:
	default:
	}
}

// OrderErasure stores a tombstone that blocks all rows of a row owner until the erasure is
// finished. `latest` is the timestamp of the owner's newest row.
func (p *Policy) OrderErasure(who forget.Person, latest int64) error {
	return p.UpdateTombstones(func(ts forget.Tombstones) forget.Tombstones {
		return ts.Order(who, p.Now().Unix(), latest, p.box.NewKey())
	})
}

// BlockEveryone stores the tombstone of a finished erasure of all rows.
func (p *Policy) BlockEveryone(latest int64) error {
	return p.UpdateTombstones(func(ts forget.Tombstones) forget.Tombstones {
		return ts.BlockEveryone(p.Now().Unix(), latest, p.box.NewKey())
	})
}

// Now returns the arrival time for new rows. This is the current time, but never earlier than the
// latest time that the node trusts (see forget.Clock). Without this lower bound, rows that arrive
// before the machine has set its clock would later look old.
func (p *Policy) Now() time.Time { return p.Arrival(p.keep.Load().Now()) }

// Arrival returns the arrival time to record for a row that arrives at the given time. The result
// is never earlier than the latest time that the node trusts (see forget.Clock).
func (p *Policy) Arrival(now time.Time) time.Time {
	if confirmed := p.expiry.Load().Clock.Confirmed; now.Unix() < confirmed {
		return time.Unix(confirmed, 0)
	}
	return now
}

func tombstonesLost(err error, file sealedfile.Mirrored) error {
	return usererr.WithKind(fmt.Errorf("%w, so the node has lost its list of erased customers and "+
		"will not accept rows or train; stop the node, remove %s, run choir data erase for each "+
		"customer who was erased on this node, then start the node",
		err, file.Paths()), engine.ErrNotStored)
}
