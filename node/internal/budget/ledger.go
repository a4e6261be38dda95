// Package budget implements a node's privacy ledger, which records how much differential privacy
// budget has been spent on the node's rows. The ledger does not trust the coordinators: the node
// computes each cost itself, and records the charge before any result leaves the node. OpenLedger
// is the entry point.
//
// Restoring a backup must never refund budget, so a Succession moves the ledger together with the
// rows. Each backup contains a copy of the ledger. A restore compares that copy with the node's own
// ledger and keeps the higher spending.
//
// However, the old machine may have spent more since the backup, and may still be running. A
// restore therefore also places a hold, which treats the budget of the restored rows as exhausted.
// To lift the hold, the node sends the coordinators a claim, which is a request to be recorded as
// the old node's successor. The claim takes the old node's spending from its signed final ledger
// or, if the node owner agrees, from the audit log.
package budget

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
)

const ledgerFile = "ledger"

// Ledger records, in an encrypted file, the privacy budget that a node has spent in private jobs.
// It is safe for concurrent use.
type Ledger struct {
	// SentPlain returns the most recent jobs to which the node has sent updates without noise. It
	// may be nil.
	SentPlain func() []string
	// AnsweredQueries is like SentPlain, but returns only the jobs that are queries. This field may
	// be nil.
	AnsweredQueries func() []string

	file           sealedfile.Mirrored
	successionCopy sealedfile.Mirrored // backup of the ledger; see successionFile
	write          func(state any) error
	officerCap     atomic.Pointer[officerCap] // nil if there is none
	// This mutex serialises updates to the ledger. An update locks it before reading the old state,
	// and unlocks it after saving the new state.
	changing sync.Mutex
	mu       sync.Mutex // guards state
	state    ledgerState
}

// ledgerState is the content of the ledger file.
type ledgerState struct {
	// Spent is the privacy cost charged to all rows, assuming the worst case that no other node
	// adds its share of the noise.
	Spent dp.Price `json:"spent"`
	// `Honest` is like `Spent`, but assumes that pinned peers add their share of the noise. It is
	// stored as zero if it would equal `Spent`.
	Honest dp.Price `json:"honest,omitzero"`
	// `Days` records the privacy cost of jobs that read only a window of recent days. This cost
	// applies only to the rows of those days, and is in addition to `Spent`. `HonestDays` is the
	// corresponding addition to `Honest`. Neither account uses its `Base` field.
	Days       dp.Account            `json:"days,omitzero"`
	HonestDays dp.Account            `json:"honest_days,omitzero"`
	Jobs       map[string]JobAccount `json:"jobs"` // each job's spending, keyed by AccountKey
	// Unprotected lists the jobs to which the node has sent updates without noise. Queries are
	// listed with queryPrefix before their name. The node's journal of sent updates drops old
	// entries, so the ledger keeps this list itself.
	Unprotected []string        `json:"unprotected,omitempty"`
	Succession  SuccessionState `json:"estate,omitzero"`
}

func (b ledgerState) totals() totals {
	t := totals{b.Days, b.HonestDays}
	t.worstCase.Base, t.honestPeers.Base = b.Spent, cmp.Or(b.Honest, b.Spent)
	return t
}

// with returns a copy of the state with its totals replaced by t.
func (b ledgerState) with(t totals) ledgerState {
	if b.Spent, b.Honest = t.worstCase.Base, t.honestPeers.Base; b.Honest == b.Spent {
		b.Honest = dp.Price{}
	}
	b.Days, b.HonestDays = t.worstCase, t.honestPeers
	b.Days.Base, b.HonestDays.Base = dp.Price{}, dp.Price{}
	return b
}

// current returns the current state. The caller must not modify it.
func (l *Ledger) current() ledgerState {
	if l == nil {
		return ledgerState{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// checkAffordable returns an error if the charge would make any day's spending exceed the policy's
// epsilon.
func (l *Ledger) checkAffordable(c charge, p policy.Rules) error {
	if err := l.current().checkPayable(c.days); err != nil {
		return err
	}
	t := l.current().totals().begin(c)
	all, price := t.worstCase, c.price.worstCase
	if p.TrustsPeers() {
		all, price = t.honestPeers, c.price.honestPeers
	}
	if p.Epsilon == 0 || all.Affords(c.days, price, dp.Budget(p.Epsilon, p.DeltaOrDefault())) {
		return nil
	}
	if would := all.Pay(c.days, price, 1).Epsilon(p.DeltaOrDefault()); would > p.Epsilon {
		return policy.Forbidden("allows epsilon %v, and this job would raise the total to %.2f",
			p.Epsilon, would)
	}
	return policy.Forbidden("allows epsilon %v, and this job would exceed that limit (computed at "+
		"the Rényi order that the node's first job selected)", p.Epsilon)
}

// pay adds a charge to the totals, and saves them together with the job's updated account.
func (l *Ledger) pay(c charge, key string, a JobAccount) error {
	return l.save(func(old ledgerState) (ledgerState, error) {
		next := old.with(old.totals().pay(c))
		next.Jobs, next.Unprotected = map[string]JobAccount{}, l.unprotected()
		maps.Copy(next.Jobs, old.Jobs)
		next.Jobs[key] = a
		// Check again that the node may still spend budget. While the round was training, the node
		// may have retired or restored a backup.
		return next, old.checkPayable(c.days)
	})
}

// save calls edit on the current state and saves the result. It saves nothing if edit fails.
func (l *Ledger) save(edit func(ledgerState) (ledgerState, error)) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	next, err := edit(l.current())
	if err != nil {
		return err
	}
	next.Succession.Serial++
	if err := l.write(next); err != nil {
		return fmt.Errorf("privacy ledger: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = next
	return nil
}

// checkPayable returns an error if the node may not spend privacy budget on the rows of the given
// days. This is the case if the node has retired, or if its past spending on those rows is
// uncertain (see Hold).
func (b ledgerState) checkPayable(days dp.Window) error {
	if text, public := b.Succession.RefusalReason(days); text != "" {
		return &refusal.Error{Text: text, Public: public}
	}
	return nil
}

// errEnteredElsewhere is returned if the node's rows were restored from a machine that has already
// computed the job's noised statistics. Computing them a second time would reveal more about the
// rows.
var errEnteredElsewhere = refusal.Public(reasons.EnteredElsewhere)

// checkJoinable returns an error if the node may not join a private job because it has retired,
// restored a backup or lost its ledger.
//
// If the job reads only a window of recent days, a node that has not retired always passes this
// check. A restore blocks only the budget of older rows (see Hold), which such a job might not
// read.
func (b ledgerState) checkJoinable(job string, entered bool, p fedavg.Privacy) error {
	switch {
	case p.Window > 0 && b.Succession.Successor == "":
		return nil
	case !entered && slices.Contains(b.Succession.Entered, job):
		return errEnteredElsewhere
	}
	return b.checkPayable(dp.Window{})
}

// Read returns a snapshot of the whole ledger. The caller must not modify its maps and slices.
func (l *Ledger) Read() Snapshot { return l.snapshot(l.current()) }

// Change calls edit on a snapshot of the ledger and saves the result, unless edit fails. No job can
// spend budget while the change is in progress.
func (l *Ledger) Change(edit func(*Snapshot) error) error {
	return l.save(func(old ledgerState) (ledgerState, error) {
		p := l.snapshot(old)
		err := edit(&p)
		next := old.with(totals{p.Alone, p.Honest})
		next.Jobs, next.Unprotected, next.Succession = p.Jobs, p.Unprotected, p.Succession
		// Create the ledger before its copy. After a crash, a copy alone would mean a lost ledger.
		if err == nil && !l.file.Exists() {
			err = l.write(old)
		}
		if err != nil {
			return next, err
		}
		return next, l.saveSuccessionFile(next)
	})
}

func (l *Ledger) snapshot(s ledgerState) Snapshot {
	t := s.totals()
	return Snapshot{Alone: t.worstCase, Honest: t.honestPeers, Jobs: s.Jobs,
		Unprotected: l.unprotected(),
		Succession:  s.Succession}
}

// ProtectsRows reports whether the node's rows were used in a private job, on this machine or
// before they were restored.
func (l *Ledger) ProtectsRows() bool {
	s := l.current()
	return len(s.Jobs)+len(s.Days.Daily) > 0 || s.Spent != dp.Price{} ||
		s.Succession.HasProtectedRows()
}
