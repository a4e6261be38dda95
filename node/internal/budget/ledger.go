// Package budget keeps a node's privacy ledger: what its rows have paid in private jobs. It trusts
// no coordinator. The node computes each price itself, and pays before anything leaves.
//
// A Succession moves the ledger with its rows, so that no restore gives budget back. Each backup
// carries a statement of the ledger, and a restore keeps the larger of both. But a backup does not
// know what was spent after it, and its machine may still run. So a restore also puts a hold on the
// days of its rows. Only a claim that the coordinators have accepted lifts it: by the old node's
// signed final ledger, or by the audit log if the owner trusts it.
package budget

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
)

const ledgerFile = "ledger"

// Ledger has what a node has paid in private jobs, in a sealed file. It is safe for concurrent use.
type Ledger struct {
	// SentPlain returns the latest jobs to which the node has sent updates without noise. It may be
	// nil.
	SentPlain func() []string
	// AnsweredQueries returns those of them that are queries. It may be nil.
	AnsweredQueries func() []string

	file           sealedfile.Mirrored
	successionCopy sealedfile.Mirrored // see successionFile
	write          func(state any) error
	changing       sync.Mutex // held from reading the state until the next one is saved
	mu             sync.Mutex // guards state
	state          ledgerState
}

// ledgerState is the contents of the file.
type ledgerState struct {
	Spent dp.Price `json:"spent"` // against everybody
	// the same if pinned peers were honest; zero until the owner's consent has saved something
	Honest dp.Price `json:"honest,omitzero"`
	// what the rows of single days have paid beyond these two; their Base is unused
	Days       dp.Account            `json:"days,omitzero"`
	HonestDays dp.Account            `json:"honest_days,omitzero"`
	Jobs       map[string]JobAccount `json:"jobs"` // by AccountKey
	// jobs without protection that the journal may forget; see queryPrefix
	Unprotected []string        `json:"unprotected,omitempty"`
	Succession  SuccessionState `json:"estate,omitzero"`
}

func (b ledgerState) totals() totals {
	t := totals{b.Days, b.HonestDays}
	t.worstCase.Base, t.honestPeers.Base = b.Spent, cmp.Or(b.Honest, b.Spent)
	return t
}

// with returns the state with other totals.
func (b ledgerState) with(t totals) ledgerState {
	if b.Spent, b.Honest = t.worstCase.Base, t.honestPeers.Base; b.Honest == b.Spent {
		b.Honest = dp.Price{}
	}
	b.Days, b.HonestDays = t.worstCase, t.honestPeers
	b.Days.Base, b.HonestDays.Base = dp.Price{}, dp.Price{}
	return b
}

// current returns the state, which the caller must not change.
func (l *Ledger) current() ledgerState {
	if l == nil {
		return ledgerState{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// checkAffordable refuses a charge that would take the rows of some day past the policy's epsilon.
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
		return policy.Forbidden("allows epsilon %v, and this would make %.2f", p.Epsilon, would)
	}
	return policy.Forbidden("allows epsilon %v, and this would pass it at the Rényi order "+
		"that its first job has fixed", p.Epsilon)
}

// pay saves a charge with the job's account.
func (l *Ledger) pay(c charge, key string, a JobAccount) error {
	return l.save(func(old ledgerState) (ledgerState, error) {
		next := old.with(old.totals().pay(c))
		next.Jobs, next.Unprotected = map[string]JobAccount{}, l.unprotected()
		maps.Copy(next.Jobs, old.Jobs)
		next.Jobs[key] = a
		return next, old.checkPayable(c.days) // a restore or a retirement may have come during the training
	})
}

// save saves what edit makes of the state, unless it fails.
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

// checkPayable refuses days that count as spent, and all days once the node has retired.
func (b ledgerState) checkPayable(days dp.Window) error {
	if text, public := b.Succession.RefusalReason(days); text != "" {
		return &refusal.Error{Text: text, Public: public}
	}
	return nil
}

// errEnteredElsewhere refuses to draw a job's noised statistics a second time.
var errEnteredElsewhere = refusal.Public(reasons.EnteredElsewhere)

// checkJoinable refuses a job whatever its days. A job with a window may still find days without a
// hold.
func (b ledgerState) checkJoinable(job string, entered bool, p fedavg.Privacy) error {
	switch {
	case p.Window > 0 && b.Succession.Successor == "":
		return nil
	case !entered && slices.Contains(b.Succession.Entered, job):
		return errEnteredElsewhere
	}
	return b.checkPayable(dp.Window{})
}

// Read returns the whole ledger. The caller must not change its maps and slices.
func (l *Ledger) Read() Snapshot { return l.snapshot(l.current()) }

// Change saves what edit makes of the whole ledger, unless it fails. No charge comes in between.
func (l *Ledger) Change(edit func(*Snapshot) error) error {
	return l.save(func(old ledgerState) (ledgerState, error) {
		p := l.snapshot(old)
		err := edit(&p)
		next := old.with(totals{p.Alone, p.Honest})
		next.Jobs, next.Unprotected, next.Succession = p.Jobs, p.Unprotected, p.Succession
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

// ProtectsRows reports whether the node's rows were in a private job, here or before a restore.
func (l *Ledger) ProtectsRows() bool {
	s := l.current()
	return len(s.Jobs)+len(s.Days.Daily) > 0 || s.Spent != dp.Price{} ||
		s.Succession.HasProtectedRows()
}
