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

func tombstonesLost(err error, file sealedfile.Mirrored) error {
	return usererr.WithKind(fmt.Errorf("%w, so the node does not know who was erased: it takes no rows and "+
		"does not train; stop the node, remove %s, run choir data erase for each customer who was "+
		"erased here, and start it", err, file.Paths()), ErrNotStored)
}

// saveExpiry removes the file if no rows expire: its time would look like a jump later.
func (f *forgetting) saveExpiry(state *expiryState) error {
	f.expiry.Store(state)
	if state.Clock == (forget.Clock{}) {
		return f.file(expiryFileName).Remove()
	}
	plain, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return f.write(expiryFileName, plain)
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
func (k *Keep) shortest() (least int64) {
	for _, d := range append(slices.Collect(maps.Values(k.Tables)), k.All) {
		if keep := int64(d / time.Second); keep > 0 && (least == 0 || keep < least) {
			least = keep
		}
	}
	return least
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
	t.forgetting.keep.Store(&k)
	return nil
}

// moment is the time of a sweep or an import.
type moment struct {
	forget.Reading
	keep  *Keep
	clock forget.Clock
}

func (f *forgetting) moment(ran time.Duration) moment {
	k := f.keep.Load()
	m := moment{keep: k, Reading: forget.Reading{Node: k.Now().Unix(), Machine: k.Machine().Unix(),
		Ran: int64(ran.Round(time.Second) / time.Second)}}
	if k.shortest() > 0 {
		m.clock = f.expiry.Load().Clock.After(m.Reading, forget.Tolerance(k.shortest()))
	}
	return m
}

// cutoffs returns the times before which a table's rows are hidden, and may be destroyed.
func (m moment) cutoffs(table string) (hide, destroy int64) {
	keep := m.keep.of(table)
	if keep == 0 {
		return forget.Never, forget.Never
	}
	return m.Node - keep, min(m.Node, m.clock.Confirmed) - keep
}
