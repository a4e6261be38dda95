package erasure

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/sealedfile"
)

// ordersFile is the name of the file in the node's directory that holds the queueState.
const ordersFile = "erasures"

// queueState is the state that a Queue saves to disk. All its times are measured as the node's
// accumulated uptime, not by the wall clock. Uptime is saved regularly only while there are orders
// in Entries.
type queueState struct {
	Ran     time.Duration
	Entries []entry // in order of arrival
	// Answers lists the outcomes of the erasure orders that the node has confirmed. The node may
	// receive an order again if it loses its list of verified orders. It then replies with the
	// stored outcome instead of executing the order twice.
	//
	// If the node's directory is restored from a copy that predates an order, that order is missing
	// from Answers. The node then executes the order again, which is correct because the erased
	// rows were restored too.
	Answers []signedOutcome `json:",omitempty"`
}

// signedOutcome is the confirmed outcome of an order that was executed or cancelled.
type signedOutcome struct {
	Number        uint64
	Outcome, Gaps string
	Skipped       []string `json:",omitempty"`
}

// entry is an erasure order in the queue. It is removed from the queue once all of the following
// are true:
//
//   - The order has been executed or cancelled.
//   - The node has confirmed it.
//   - It no longer counts towards the daily limit on erasures.
type entry struct {
	Number     uint64
	By, Reason string
	TimeMS     int64
	// Owner is the id of the customer to erase. It is cleared once the rows are destroyed or the
	// order is cancelled.
	Owner   string
	Arrived time.Duration // when the node received the order
	Begun   time.Duration // when the node started to destroy the rows; 0 until then
	// Outcome is the result of the order. It is cleared once the confirmation has been signed.
	Outcome string
	Gaps    string        // why the erasure may be incomplete; see audit.Confirmation
	Answer  time.Duration // earliest node uptime at which the confirmation may be signed
	// Skipped lists the tables that describe no customers.
	Skipped []string `json:",omitempty"`

	failure string // why the last attempt to destroy the rows failed
	// awaitsWipe withholds the confirmation. It is not saved, because a node finishes any wipe before
	// it loads its queue.
	awaitsWipe bool
}

func (e entry) isPending() bool { return e.Owner != "" }

// countsTowardLimit reports whether the order counts towards the daily limit.
func (e entry) countsTowardLimit(now time.Duration) bool { return e.Begun > 0 && now < e.Begun+day }

func (b *queueState) find(number uint64) *entry {
	if i := slices.IndexFunc(b.Entries, func(e entry) bool { return e.Number == number }); i >= 0 {
		return &b.Entries[i]
	}
	return nil
}

// schedule returns the earliest node uptime at which each pending erasure order may be executed,
// keyed by order number. An order that has already started is due immediately, but still counts
// towards the daily limit on erasures.
func (b *queueState) schedule(cfg Config, now time.Duration) map[uint64]time.Duration {
	at := map[uint64]time.Duration{}
	var begun []time.Duration
	for _, e := range b.Entries {
		if e.Begun > 0 {
			begun, at[e.Number] = append(begun, e.Begun), now
		}
	}
	slices.Sort(begun)
	for _, e := range b.Entries {
		if !e.isPending() || e.Begun > 0 {
			continue
		}
		from := max(now, e.Arrived+cfg.Delay)
		if len(begun) >= cfg.PerDay {
			from = max(from, begun[len(begun)-cfg.PerDay]+day)
		}
		begun, at[e.Number] = append(begun, from), from
	}
	return at
}

// load reads the queue's state from a file. If the file is lost, the queue starts empty. The node
// then fetches the pending erasure orders again, using its separate list of verified orders to
// identify them.
func (b *queueState) load(file sealedfile.Mirrored) error {
	err := file.ReadJSON(b)
	if errors.Is(err, sealedfile.ErrLost) {
		sealedfile.RecordRepair(file.Dir, file.Name,
			"pending erasure orders are fetched again, and their delays restart")
		err = file.Remove()
	}
	if err != nil {
		return fmt.Errorf("read the pending erasures: %w", err)
	}
	return nil
}

func (b *queueState) save(file sealedfile.Mirrored) error {
	if err := file.WriteJSON(b); err != nil {
		return fmt.Errorf("save the pending erasures: %w", err)
	}
	return nil
}
