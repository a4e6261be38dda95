package store

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/node/store/internal/forget"
	"choir.example/privacy/seal"
)

// Files in the node's directory that all tables share. They outlive tables, so that an erasure
// holds for a new or restored one.
const (
	// ErasedFileName is the file of tombstones.
	ErasedFileName = "store.erased"
	expiryFileName = "store.expiry"
)

// forgetting is what the tables of a node know about rows that must go.
type forgetting struct {
	dir    string
	box    *seal.Box
	ledger Ledger // may be nil
	stones atomic.Pointer[forget.Tombstones]
	keep   atomic.Pointer[Keep]
	expiry atomic.Pointer[expiryState]
	swept  atomic.Pointer[[]Expiry] // result of the last sweep; nil before the first
	// the owners of Tables.Suspend, as unfinished erasures that are never saved
	suspended     atomic.Pointer[forget.Tombstones]
	keepSuspended atomic.Bool // there may be further owners; see Tables.SuspendAlso

	lostStones error // see Tables.LostTombstones
	lostExpiry bool  // load found no sound copy of expiryFileName

	saving   sync.Mutex // held while stones is replaced
	sweeping sync.Mutex // held by Expire, which replaces expiry and swept
}

// expiryState is the contents of expiryFileName.
type expiryState struct {
	Clock forget.Clock           `json:"clock"`
	Holds map[string]forget.Hold `json:"holds,omitempty"` // by table
}

// newForgetting returns the state of a node that keeps all rows. box is that of its stores.
func newForgetting(dir string, box *seal.Box) *forgetting {
	f := &forgetting{dir: dir, box: box.Sub("forgetting")}
	f.stones.Store(new(forget.Tombstones))
	f.suspended.Store(new(forget.Tombstones))
	f.expiry.Store(new(expiryState))
	f.keep.Store(&Keep{Now: time.Now, Machine: time.Now})
	return f
}

// load reads the files.
func (f *forgetting) load() error {
	plain, _, err := f.file(ErasedFileName).Read()
	if errors.Is(err, sealedfile.ErrLost) {
		f.lostStones, err = tombstonesLost(err, f.file(ErasedFileName)), nil
	}
	var stones forget.Tombstones
	if err == nil {
		stones, err = forget.Decode(plain)
	}
	if err != nil {
		return fmt.Errorf("read the erased customers: %w", err)
	}
	state := &expiryState{}
	err = f.file(expiryFileName).ReadJSON(state)
	f.lostExpiry = errors.Is(err, sealedfile.ErrLost)
	if err != nil && !f.lostExpiry {
		return fmt.Errorf("read the confirmed time: %w", err)
	}
	f.stones.Store(&stones)
	f.expiry.Store(state)
	return nil
}

func (f *forgetting) file(name string) sealedfile.Mirrored {
	return sealedfile.MirroredIn(f.dir, name, f.box)
}

func (f *forgetting) write(name string, plain []byte) error {
	return diskError(f.file(name).Write(plain))
}

func (f *forgetting) tombstones() forget.Tombstones { return *f.stones.Load() }

// changeTombstones makes a change durable, and then visible.
func (f *forgetting) changeTombstones(how func(forget.Tombstones) forget.Tombstones) error {
	if f.lostStones != nil {
		return f.lostStones
	}
	f.saving.Lock()
	defer f.saving.Unlock()
	next := how(f.tombstones())
	if err := f.write(ErasedFileName, next.Encode()); err != nil {
		return err
	}
	f.stones.Store(&next)
	return nil
}

// now is the time at which rows arrive. It never precedes the confirmed time: rows that arrive
// before a machine has set its clock must not look old afterwards.
func (f *forgetting) now() time.Time { return f.arrival(f.keep.Load().Now()) }

func (f *forgetting) arrival(now time.Time) time.Time {
	if confirmed := f.expiry.Load().Clock.Confirmed; now.Unix() < confirmed {
		return time.Unix(confirmed, 0)
	}
	return now
}
