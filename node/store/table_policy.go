package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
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

// Policy is what the tables of a node know about rows that must go.
type Policy struct {
	dir string
	box *seal.Box

	tombstones atomic.Pointer[forget.Tombstones]
	keep       atomic.Pointer[Keep]
	expiry     atomic.Pointer[ExpiryState]
	swept      atomic.Pointer[[]Expiry] // result of the last sweep; nil before the first
	// the owners of Tables.Suspend, as unfinished erasures that are never saved
	suspended     atomic.Pointer[forget.Tombstones]
	keepSuspended atomic.Bool // there may be further owners; see Tables.SuspendAlso

	lostTombstones error // see Tables.LostTombstones
	lostExpiry     bool  // load found no sound copy of ExpiryFileName

	saving   sync.Mutex // held while stones is replaced
	sweeping sync.Mutex // held by Expire, which replaces expiry and swept
}

// ExpiryState is the contents of ExpiryFileName.
type ExpiryState struct {
	Clock forget.Clock           `json:"clock"`
	Holds map[string]forget.Hold `json:"holds,omitempty"` // by table
}

// newPolicy returns the state of a node that keeps all rows. box is that of its stores.
func newPolicy(dir string, box *seal.Box) *Policy {
	p := &Policy{dir: dir, box: box.Sub("forgetting")}
	p.tombstones.Store(new(forget.Tombstones))
	p.suspended.Store(new(forget.Tombstones))
	p.expiry.Store(new(ExpiryState))
	p.keep.Store(&Keep{Now: time.Now, Machine: time.Now})
	return p
}

// load reads the files.
func (p *Policy) load() error {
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

func (p *Policy) Tombstones() forget.Tombstones { return *p.tombstones.Load() }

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

// Now is the time at which rows arrive. It never precedes the confirmed time: rows that arrive
// before a machine has set its clock must not look old afterwards.
func (p *Policy) Now() time.Time { return p.Arrival(p.keep.Load().Now()) }

func (p *Policy) Arrival(now time.Time) time.Time {
	if confirmed := p.expiry.Load().Clock.Confirmed; now.Unix() < confirmed {
		return time.Unix(confirmed, 0)
	}
	return now
}

func tombstonesLost(err error, file sealedfile.Mirrored) error {
	return usererr.WithKind(fmt.Errorf("%w, so the node does not know who was erased: it takes no rows and "+
		"does not train; stop the node, remove %s, run choir data erase for each customer who was "+
		"erased here, and start it", err, file.Paths()), engine.ErrNotStored)
}

// SaveExpiry removes the file if no rows expire: its time would look like a jump later.
func (p *Policy) SaveExpiry(state *ExpiryState) error {
	p.expiry.Store(state)
	if state.Clock == (forget.Clock{}) {
		return p.file(ExpiryFileName).Remove()
	}
	plain, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return p.write(ExpiryFileName, plain)
}

// Keep says how long rows are kept, and by which clocks.
type Keep struct {
	All    time.Duration            // 0: for ever
	Tables map[string]time.Duration // by name, in place of All
	// Now is the node's time, which others may have told it. It hides rows. Machine is the machine's
	// own clock. Rows are destroyed only if it agrees, or by running time.
	Now, Machine func() time.Time
}

// MinKeep is the shortest time for which rows can be kept.
const MinKeep = time.Hour

// of returns the seconds for which a table keeps rows; 0 is for ever.
func (k *Keep) of(table string) int64 {
	keep, own := k.Tables[table]
	if !own {
		keep = k.All
	}
	return int64(keep / time.Second)
}

// shortest returns the fewest seconds for which any rows are kept; 0 if none expire.
func (k *Keep) shortest() (minimum int64) {
	for _, d := range append(slices.Collect(maps.Values(k.Tables)), k.All) {
		if keep := int64(d / time.Second); keep > 0 && (minimum == 0 || keep < minimum) {
			minimum = keep
		}
	}
	return minimum
}

// SetKeep sets the clocks, and keeps rows that are too old out of imports. Expire removes stored
// ones.
func (t *Tables) SetKeep(k Keep) error {
	for _, d := range append(slices.Collect(maps.Values(k.Tables)), k.All) {
		if d != 0 && d < MinKeep {
			return fmt.Errorf("keep is %v, want at least 1h, or 0 to keep rows for ever", d)
		}
	}
	if k.Now == nil || k.Machine == nil {
		return errors.New("keep needs both clocks")
	}
	k.Tables = maps.Clone(k.Tables)
	t.policy.keep.Store(&k)
	return nil
}

// Moment is the time of a sweep or an import.
type Moment struct {
	forget.Reading
	Keep  *Keep
	Clock forget.Clock
}

func (p *Policy) Moment(ran time.Duration) Moment {
	k := p.keep.Load()
	m := Moment{Keep: k, Reading: forget.Reading{Node: k.Now().Unix(), Machine: k.Machine().Unix(),
		Ran: int64(ran.Round(time.Second) / time.Second)}}
	if k.shortest() > 0 {
		m.Clock = p.expiry.Load().Clock.After(m.Reading, forget.Tolerance(k.shortest()))
	}
	return m
}

// Cutoffs returns the times before which a table's rows are hidden, and may be destroyed.
func (m Moment) Cutoffs(table string) (hide, destroy int64) {
	keep := m.Keep.of(table)
	if keep == 0 {
		return forget.Never, forget.Never
	}
	return m.Node - keep, min(m.Node, m.Clock.Confirmed) - keep
}
