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

// Files in the node's directory that all tables share. They outlive tables, so that an erasure
// holds for a new or restored one.
const (
	// ErasedFileName is the file of tombstones.
	ErasedFileName = "store.erased"
	ExpiryFileName = "store.expiry"
)

// Policy is what the tables of a node know about rows that must go: tombstones of erased owners,
// suspended owners and retention periods. It is safe for concurrent use.
type Policy struct {
	dir string
	box *seal.Box

	tombstones atomic.Pointer[forget.Tombstones]
	keep       atomic.Pointer[Keep]
	expiry     atomic.Pointer[ExpiryState]

	// suspended owners, as unfinished erasures that are never saved
	suspended     atomic.Pointer[forget.Tombstones]
	keepSuspended atomic.Bool // there may be further owners; see Suspend

	lostTombstones error // see LostTombstones
	lostExpiry     bool  // Load found no sound copy of ExpiryFileName

	saving sync.Mutex // held while tombstones is replaced

}

// NewPolicy returns the state of a node that keeps all rows. box is that of its stores.
func NewPolicy(dir string, box *seal.Box) *Policy {
	p := &Policy{dir: dir, box: box.Sub("forgetting")}
	p.tombstones.Store(new(forget.Tombstones))
	p.suspended.Store(new(forget.Tombstones))
	p.expiry.Store(new(ExpiryState))
	p.keep.Store(&Keep{Now: time.Now, Machine: time.Now})
	return p
}

// Load reads the files.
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
		return fmt.Errorf("read the erased customers: %w", err)
	}
	state := &ExpiryState{}
	err = p.file(ExpiryFileName).ReadJSON(state)
	p.lostExpiry = errors.Is(err, sealedfile.ErrLost)
	if err != nil && !p.lostExpiry {
		return fmt.Errorf("read the confirmed time: %w", err)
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

// LostTombstones returns an error if Load found no sound copy of the tombstones.
func (p *Policy) LostTombstones() error { return p.lostTombstones }

// UpdateTombstones makes a transaction durable, and then visible.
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

// OrderErasure stores a tombstone that keeps all rows of an owner out until the erasure is
// finished. latest is the last time of the owner's rows.
func (p *Policy) OrderErasure(who forget.Person, latest int64) error {
	return p.UpdateTombstones(func(ts forget.Tombstones) forget.Tombstones {
		return ts.Order(who, p.Now().Unix(), latest, p.box.NewKey())
	})
}

// Now is the time at which rows arrive. It never precedes the confirmed time: rows that arrive
// before a machine has set its clock must not look old afterwards.
func (p *Policy) Now() time.Time { return p.Arrival(p.keep.Load().Now()) }

// Arrival returns a time, or the confirmed time if that is later.
func (p *Policy) Arrival(now time.Time) time.Time {
	if confirmed := p.expiry.Load().Clock.Confirmed; now.Unix() < confirmed {
		return time.Unix(confirmed, 0)
	}
	return now
}

func tombstonesLost(err error, file sealedfile.Mirrored) error {
	return usererr.WithKind(fmt.Errorf("%w, so the node does not know who was erased: it takes "+
		"no rows and does not train; stop the node, remove %s, run choir data erase for each "+
		"customer who was erased here, and start it", err, file.Paths()), engine.ErrNotStored)
}
