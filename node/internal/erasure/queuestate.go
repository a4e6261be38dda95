package erasure

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/sealedfile"
)

// ordersFile is the name of the state in the node's directory.
const ordersFile = "erasures"

// queueState is the durable state of a Queue. Its times are running times. They count only while
// the state has entries.
type queueState struct {
	Ran     time.Duration
	Entries []entry // by arrival
	// Answers keep an order from being carried out again if the node loses its verified orders. A
	// copy of the directory from before an order lacks its answer, and so does carry it out.
	Answers []signedOutcome `json:",omitempty"`
}

// signedOutcome is the answer to an order that was carried out or cancelled.
type signedOutcome struct {
	Number        uint64
	Outcome, Gaps string
}

// entry is an order that waits, that is not answered yet, or that counts for the daily limit.
type entry struct {
	Number     uint64
	By, Reason string
	TimeMS     int64
	Owner      string        // empty once the rows are destroyed, or the order is cancelled
	Arrived    time.Duration // when the node took the order
	Begun      time.Duration // when the node began to destroy; 0 before
	Outcome    string        // an answer that is still to be signed
	Gaps       string        // as in audit.Confirmation
	Answer     time.Duration // from when on

	failure string // why the last try to destroy has failed
}

func (e entry) isPending() bool { return e.Owner != "" }

// countsTowardLimit reports whether the order counts for the daily limit.
func (e entry) countsTowardLimit(now time.Duration) bool { return e.Begun > 0 && now < e.Begun+day }

func (b *queueState) find(number uint64) *entry {
	if i := slices.IndexFunc(b.Entries, func(e entry) bool { return e.Number == number }); i >= 0 {
		return &b.Entries[i]
	}
	return nil
}

// schedule returns for each waiting order, by number, the running time from which it may be
// destroyed. Orders that have begun keep their place.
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

// load starts empty if the file is lost. The node's orders know which erasures waited, and it
// fetches those again.
func (b *queueState) load(file sealedfile.Mirrored) error {
	err := file.ReadJSON(b)
	if errors.Is(err, sealedfile.ErrLost) {
		sealedfile.RecordRepair(file.Dir, file.Name,
			"the waiting erasures are fetched again, and wait anew")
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
