package table

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/node/store/internal/forget"
)

// Keep says how long rows are kept, and by which clocks.
type Keep struct {
	All    time.Duration            // 0: for ever
	Tables map[string]time.Duration // by name, in place of All
	// Now is the node's time, which others may have told it. It hides rows. Machine is the
	// machine's own clock. Rows are destroyed only if it agrees, or by running time.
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

// SetKeep sets the retention periods and the clocks.
func (p *Policy) SetKeep(k Keep) error {
	for _, d := range append(slices.Collect(maps.Values(k.Tables)), k.All) {
		if d != 0 && d < MinKeep {
			return fmt.Errorf("keep is %v, want at least 1h, or 0 to keep rows for ever", d)
		}
	}
	if k.Now == nil || k.Machine == nil {
		return errors.New("keep needs both clocks")
	}
	k.Tables = maps.Clone(k.Tables)
	p.keep.Store(&k)
	return nil
}

// Moment is the time of a sweep or an import.
type Moment struct {
	forget.Reading
	Keep  *Keep
	Clock forget.Clock
}

// Moment reads the clocks. ran is the running time since the last sweep.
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

// Expires reports whether the rows of a table expire.
func (m Moment) Expires(table string) bool { return m.Keep.of(table) > 0 }

// Confirm takes the node's time as confirmed, if any rows expire.
func (m *Moment) Confirm() {
	if m.Keep.shortest() > 0 {
		m.Clock = m.Clock.Confirm(m.Node)
	}
}

// ExpiryState is the contents of ExpiryFileName.
type ExpiryState struct {
	Clock forget.Clock           `json:"clock"`
	Holds map[string]forget.Hold `json:"holds,omitempty"` // by table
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

// Hold returns the hold of a table as of the last sweep.
func (p *Policy) Hold(table string) forget.Hold { return p.expiry.Load().Holds[table] }

// ClockLost reports whether Load found no sound copy of the confirmed time.
func (p *Policy) ClockLost() bool { return p.lostExpiry }

// ResetClock replaces a lost confirmed time by that of the oldest import, and tells the owner.
func (p *Policy) ResetClock(oldest forget.Clock) {
	if p.SaveExpiry(&ExpiryState{Clock: oldest}) == nil { // otherwise the next sweep saves it
		sealedfile.RecordRepair(p.dir, ExpiryFileName, "set back to the oldest import; expired "+
			"rows stay hidden until running time or choir data expire --yes confirms the clock")
	}
}
