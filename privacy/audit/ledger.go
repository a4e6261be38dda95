package audit

import (
	"maps"
	"sort"

	"choir.example/internal/seam/mechanism"
	"choir.example/privacy/dp"
)

// Ledger counts what each node has paid for each private job. Prices are Rényi divergences, which
// add up at each order (Mironov 2017, Proposition 1). Nothing is ever given back.
//
// Coordinators and the verifier keep the same ledger. It computes with integers only, and is
// immutable: changes return a new one.
type Ledger struct {
	Accounts map[string]*Account `json:",omitempty"` // by job, deleted or not
	// most that a node may pay over all jobs, by order; empty: there is no cap
	Cap []int64 `json:",omitempty"`
}

// Account holds a job's prices, and how often each node paid them.
type Account struct {
	Entry, Round dp.Price
	Most         int64           // training rounds that the job's budget allows a node
	Paid         map[string]Paid `json:",omitempty"` // nodes that paid the entry
	// Shared is set for a job with shared noise. Each attempt at a round then draws anew and is
	// charged. Round counts only a node's own share, so totals and the cap hold against everybody.
	Shared bool `json:",omitempty"`
}

// Paid counts a node's charges in one job.
type Paid struct {
	Rounds int64  // training rounds
	Last   uint64 // number of the round whose further attempts cost nothing
}

// mostRounds is more than any job has.
const mostRounds = 1 << 21

// open adds the account of a private job. The terms must have passed Check.
func (l Ledger) open(t *JobTerms) Ledger {
	return l.with(t.Job, newAccount(t))
}

func newAccount(t *JobTerms) *Account {
	p, _ := t.Mechanism() // the log refuses settings that cannot be read
	a := &Account{Entry: dp.Price(t.EntryPrice), Round: dp.Price(t.RoundPrice),
		Shared: mechanism.SharesNoise(p)}
	a.Most = int64(sort.Search(mostRounds, func(n int) bool {
		return !a.Cost(int64(n) + 1).Within(dp.Price(t.Budget))
	}))
	return a
}

// Cost is the price of the entry and a number of training rounds.
func (a *Account) Cost(rounds int64) dp.Price { return a.Entry.Add(a.Round.Times(rounds)) }

// Spent is what a node has paid over all jobs.
func (l Ledger) Spent(node string) (sum dp.Price) {
	for _, a := range l.Accounts { // no price is negative, so the order does not matter
		if p, ok := a.Paid[node]; ok {
			sum = sum.Add(a.Cost(p.Rounds))
		}
	}
	return sum
}

// Refuses says which cap a node would pass with a round of a job, empty if none. Round 0 gathers
// statistics.
func (l Ledger) Refuses(job, node string, round uint64) string {
	a := l.Accounts[job]
	if a == nil {
		return ""
	}
	was, entered := a.Paid[node]
	now := a.after(was, round)
	switch {
	case now.Rounds > a.Most,
		round == 0 && was.Rounds >= max(a.Most, 1): // written off before it began
		return "the job's epsilon"
	case len(l.Cap) == 0 || entered && now == was:
		return ""
	}
	price := a.Round.Times(now.Rounds - was.Rounds)
	if !entered {
		price = price.Add(a.Entry)
	}
	if !l.Spent(node).Add(price).Within(dp.Price(l.Cap)) {
		return "the federation's cap on epsilon"
	}
	return ""
}

func (a *Account) after(p Paid, round uint64) Paid {
	if round == 0 || round == p.Last && !a.Shared {
		return p
	}
	return Paid{p.Rounds + 1, round}
}

// charge charges the nodes that a round invites. Coordinators can read an update as soon as it is
// sent, whether it counts or not.
func (l Ledger) charge(job string, round uint64, nodes []string) Ledger {
	return l.edit(job, nodes, func(a *Account, p Paid) Paid { return a.after(p, round) })
}

// writeOff charges rounds that may have run after a backup, up to the job's budget.
// Running one of them again costs again.
func (l Ledger) writeOff(r *WrittenOff) Ledger {
	return l.edit(r.Job, r.Nodes, func(a *Account, p Paid) Paid {
		if a.Shared { // any number of attempts may be lost
			return Paid{Rounds: a.Most}
		}
		lost := r.To - min(r.To, max(r.After, p.Last))
		return Paid{Rounds: min(p.Rounds+int64(min(lost, mostRounds)), a.Most)}
	})
}

func (l Ledger) edit(job string, nodes []string, change func(*Account, Paid) Paid) Ledger {
	old := l.Accounts[job]
	if old == nil || len(nodes) == 0 {
		return l
	}
	a := *old
	a.Paid = make(map[string]Paid, len(old.Paid))
	maps.Copy(a.Paid, old.Paid)
	for _, node := range nodes {
		a.Paid[node] = change(old, old.Paid[node])
	}
	return l.with(job, &a)
}

func (l Ledger) with(job string, a *Account) Ledger {
	accounts := make(map[string]*Account, len(l.Accounts)+1)
	maps.Copy(accounts, l.Accounts)
	accounts[job] = a
	return Ledger{accounts, l.Cap}
}

// After returns the ledger after a record that was checked.
func (l Ledger) After(r Record) Ledger {
	switch r := r.(type) {
	case *JobTerms:
		if r.Protects() {
			return l.open(r)
		}
	case *RoundOpened:
		return l.charge(r.Job, r.Round, r.Cohort)
	case *WrittenOff:
		return l.writeOff(r)
	case *Decision:
		if r.Action == DecidePolicy {
			l.Cap = r.Cap
		}
	}
	return l
}
