package table

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/sealedfile"
	"choir.example/node/store/internal/forget"
)

// Keep holds the retention periods of rows, and the clocks that measure them.
type Keep struct {
	All    time.Duration            // default period; 0 means forever
	Tables map[string]time.Duration // per table name; overrides All
	// Guests is the period for events that name no customer, counted from their arrival; 0 means
	// forever. It applies in addition to the period of their table.
	Guests time.Duration
	// Now and Machine are two clocks. Now() returns the node's time, which may come from the
	// coordinators. Machine() returns the local system time. Rows are hidden as soon as they have
	// expired by the node's time. They are destroyed only once the system time or the node's uptime
	// confirms that time.
	Now, Machine func() time.Time
}

// MinKeep is the shortest allowed retention period.
const MinKeep = time.Hour

// of returns a table's retention period in seconds. 0 means forever.
func (k *Keep) of(table string) int64 {
	keep, own := k.Tables[table]
	if !own {
		keep = k.All
	}
	return int64(keep / time.Second)
}

func (k *Keep) periods() []time.Duration {
	return append(slices.Collect(maps.Values(k.Tables)), k.All, k.Guests)
}

// shortest returns the shortest retention period in seconds, or 0 if no rows expire.
func (k *Keep) shortest() (minimum int64) {
	for _, d := range k.periods() {
		if keep := int64(d / time.Second); keep > 0 && (minimum == 0 || keep < minimum) {
			minimum = keep
		}
	}
	return minimum
}

// SetKeep sets the retention periods and the clocks.
func (p *Policy) SetKeep(k Keep) error {
	for _, d := range k.periods() {
		if d != 0 && d < MinKeep {
			return fmt.Errorf("keep is %v; expected at least 1h, or 0 to keep rows forever", d)
		}
	}
	if k.Now == nil || k.Machine == nil {
		return errors.New("the retention settings (Keep) require both clock functions, Now and Machine")
	}
	k.Tables = maps.Clone(k.Tables)
	p.keep.Store(&k)
	return nil
}

// Moment is a snapshot of the clocks and retention periods, taken for one expiry check or import.
type Moment struct {
	forget.Reading
	Keep  *Keep
	Clock forget.Clock
}

// Moment reads the clocks. `ran` is how long the node has run since the last expiry check.
// Keep.Guests applies only if `guests` is true, so a node without event logs needs no clock for it.
func (p *Policy) Moment(ran time.Duration, guests bool) Moment {
	k := *p.keep.Load()
	if !guests {
		k.Guests = 0
	}
	m := Moment{Keep: &k, Reading: forget.Reading{Node: k.Now().Unix(), Machine: k.Machine().Unix(),
		Ran: int64(ran.Round(time.Second) / time.Second)}}
	if k.shortest() > 0 {
		m.Clock = p.expiry.Load().Clock.After(m.Reading, forget.Tolerance(k.shortest()))
	}
	return m
}

// Periods returns the retention periods of a table's rows, and of its guests' events, in seconds.
// 0 means forever.
func (m Moment) Periods(s *schemas.Schema) (rows, guests int64) {
	if s.Problem() == schemas.Events {
		guests = int64(m.Keep.Guests / time.Second)
	}
	return m.Keep.of(s.Name), guests
}

// Cutoffs returns two Unix times for a retention period in seconds. Rows older than the first are
// hidden, and rows older than the second may be destroyed.
func (m Moment) Cutoffs(keep int64) (hide, destroy int64) {
	if keep == 0 {
		return forget.Never, forget.Never
	}
	return m.Node - keep, min(m.Node, m.Clock.Confirmed) - keep
}

// Confirm marks the node's current time as trusted, so that rows that have expired by this time may
// be destroyed. It does nothing if no table has a retention period.
func (m *Moment) Confirm() {
	if m.Keep.shortest() > 0 {
		m.Clock = m.Clock.Confirm(m.Node)
	}
}

// ExpiryState is the content of the file ExpiryFileName.
type ExpiryState struct {
	Clock forget.Clock `json:"clock"`
	// Holds lists, by table name, the deletions of expired rows that are being delayed because they
	// look like a mistake.
	Holds map[string]forget.Hold `json:"holds,omitempty"`
}

// SaveExpiry saves the clock state and the delayed deletions in the expiry file. If no table has a
// retention period, it removes the file instead. A leftover file would hold a stale time, and the
// clock would seem to have jumped when a retention period is set again.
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

// Hold reports whether the destruction of a table's expired rows is being delayed, as of the last
// expiry check. It returns the zero value if there is no delay.
func (p *Policy) Hold(table string) forget.Hold { return p.expiry.Load().Holds[table] }

// ClockLost reports whether Load found no intact copy of the expiry state. That state includes the
// confirmed time, which is the latest time that the node trusts (see forget.Clock).
func (p *Policy) ClockLost() bool { return p.lostExpiry }

// ResetClock repairs the expiry state after the latest trusted time was lost. It sets that time to
// `oldest`, the time of the oldest import. It also records the repair, so that it can be reported
// to the node owner.
func (p *Policy) ResetClock(oldest forget.Clock) {
	// If saving fails, the new state is still in memory, and the next expiry check saves it.
	if p.SaveExpiry(&ExpiryState{Clock: oldest}) == nil {
		sealedfile.RecordRepair(p.dir, ExpiryFileName, "reset to the time of the oldest import; "+
			"expired rows stay hidden until the node's uptime or choir data expire --yes confirms the clock")
	}
}
