package audit

import (
	"sort"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Account holds the privacy costs of one job and the number of times each node was charged. Entry
// is the one-time cost of the statistics round, called the entry cost. Round is the cost of one
// training round.
//
// No row is charged more than the entry cost plus the maximum number of rounds (the Most field),
// and this bound is fixed in advance. The job's own epsilon may therefore be computed at whichever
// Rényi order gives the lowest value.
type Account struct {
	Entry, Round dp.Price
	Most         int64 // maximum number of training rounds per row within the job's budget
	// Paid has an entry for each node that this job has charged at least once.
	Paid map[string]Paid `json:",omitempty"`
	// Shared is true if each node adds only a share of the job's noise. In such a job, every
	// attempt at a round draws fresh noise and is charged. The cost in the Round field accounts
	// only for a node's own share of the noise. The totals and the federation's cap on epsilon
	// therefore hold even if no peer is honest.
	Shared bool `json:",omitempty"`

	// Window is the number of days of rows that a round reads, ending with the day of the round. 0
	// means that a round reads all rows.
	Window int              `json:",omitempty"`
	Days   map[string]*Days `json:",omitempty"` // one entry per node in Paid; only if Window > 0
	// true if an update to the job allows new statistics rounds
	Renews bool `json:",omitempty"`
}

// Paid counts the rounds that a node was charged for in one job.
type Paid struct {
	Rounds int64  // training rounds charged; with a window, the maximum over all days
	Last   uint64 // last round charged; further attempts at this round are free
}

// Days counts the charges to a node's rows, per day, in a job with a window. Nodes with the same
// history share one value.
type Days struct {
	Entry  dp.Counts `json:",omitzero"` // 1 for each day that was charged the entry cost
	Rounds dp.Counts `json:",omitzero"`
	// Last is the day on which the last round (Paid.Last) was charged. Further attempts at that
	// round are free only on the same day.
	Last dp.Day `json:",omitempty"`
}

// clone returns a copy of d that may be modified in place. d may be nil.
func (d *Days) clone() *Days {
	if d == nil {
		return new(Days)
	}
	return &Days{d.Entry, d.Rounds.Clone(), d.Last} // Entry is never modified in place
}

// maxRounds is an upper bound on the number of rounds of any job.
const maxRounds = 1 << 21

// newAccount creates the account of a private job. The terms must have passed Check.
func newAccount(t *JobTerms) *Account {
	p, _ := t.Mechanism() // terms with unparsable settings never enter the log
	a := &Account{Entry: dp.Price(t.EntryPrice), Round: dp.Price(t.RoundPrice),
		Shared: mechanism.SharesNoise(p), Window: min(max(p.Window, 0), mechanism.MaxWindow)}
	a.Most = int64(sort.Search(maxRounds, func(n int) bool {
		return !a.Cost(int64(n) + 1).Within(dp.Price(t.Budget))
	}))
	return a
}

// Cost returns the entry cost plus the cost of the given number of training rounds.
func (a *Account) Cost(rounds int64) dp.Price { return a.Entry.Add(a.Round.Times(rounds)) }

// Of returns the privacy budget that a node has spent in this job.
func (a *Account) Of(node string) (paid dp.Account) {
	switch s := a.nodeAccount(node); {
	case s.days != nil:
		paid.Daily = []dp.Charge{{Price: a.Entry, Times: s.days.Entry}}
		return paid.Add(dp.Account{Daily: []dp.Charge{{Price: a.Round, Times: s.days.Rounds}}})
	case s.entered:
		paid.Base = a.Cost(s.Rounds)
	}
	return paid
}

// Epsilon returns the highest epsilon that any row of any node has spent in this job. The entry and
// round arguments are the costs of the statistics round and of one training round. Pass the
// account's own costs, or the lower costs that apply if peers are honest.
func (a *Account) Epsilon(entry, round dp.Price, delta float64) float64 {
	// The highest number of rounds charged to any row that was also charged for statistics
	// (entered), and to any row at all (others).
	entered, others := int64(-1), int64(0)
	for node, p := range a.Paid {
		others = max(others, p.Rounds)
		if a.Window == 0 {
			entered = others
			continue
		}
		for w, paid := range a.Days[node].Entry.Runs(dp.Window{}) {
			if paid > 0 {
				entered = max(entered, a.Days[node].Rounds.Most(w))
			}
		}
	}
	epsilon := round.Times(others).Epsilon(delta)
	if entered >= 0 {
		epsilon = max(epsilon, entry.Add(round.Times(entered)).Epsilon(delta))
	}
	return epsilon
}

// nodeAccount is one node's part of an Account.
type nodeAccount struct {
	Paid
	entered bool
	days    *Days
}

func (a *Account) nodeAccount(node string) nodeAccount {
	p, entered := a.Paid[node]
	return nodeAccount{p, entered, a.Days[node]}
}

// bill is what one record charges one node for each day of a window: a number of training rounds,
// and optionally the cost of the statistics round (entry). A day is charged that entry cost only
// once.
type bill struct {
	window dp.Window
	entry  bool
	rounds int64
}

// window returns the days whose rows a round reads if it opens on the given day.
func (a *Account) window(day dp.Day) dp.Window {
	if a.Window == 0 {
		return dp.Window{}
	}
	return dp.Window{From: max(day+1-dp.Day(a.Window), 0), To: day + 1}
}

// pricedRound holds the properties of a round that determine its privacy cost.
type pricedRound struct {
	number     uint64
	statistics bool // true for round 0, and for a later statistics round after a job update
}

func (r *RoundOpened) priced() pricedRound {
	return pricedRound{r.Round, r.Round == 0 || r.RoundKind == roundStatistics}
}

// attemptBill returns the charge for an attempt at a round. A repeated attempt is normally free,
// because the node resends the same bytes. It is charged if the job uses shared noise, or if the
// job's window has moved to a new day.
func (a *Account) attemptBill(s nodeAccount, round pricedRound, day dp.Day) bill {
	b := bill{window: a.window(day), entry: !s.entered}
	again := s.entered && round.number == s.Last
	if a.Window > 0 {
		again = again && s.days.Last == day
		b.entry = round.statistics && !again
	}
	switch {
	case !round.statistics && (!again || a.Shared):
		b.rounds = 1
	case b.entry && s.days != nil && s.days.Entry.Most(b.window) > 0:
		b.rounds = a.entryInRounds()
	}
	return b
}

// entryInRounds converts the cost of the statistics round (the entry cost) into a number of
// training rounds that costs at least as much at every Rényi order. If a day's rows are used for
// statistics a second time, they are charged this number of rounds instead. Their total then stays
// within Cost(Most).
func (a *Account) entryInRounds() (n int64) {
	for i, round := range a.Round {
		n = max(n, min(a.Entry[i]/max(round, 1), maxRounds)+1)
	}
	return n
}

// refuses reports whether a bill would make any row exceed the job's budget.
func (a *Account) refuses(s nodeAccount, b bill, round uint64) bool {
	switch {
	case a.Window == 0:
		return s.Rounds+b.rounds > a.Most ||
			// a restore charged the whole budget before the job started
			round == 0 && s.Rounds >= max(a.Most, 1)
	case s.days == nil:
		return b.rounds > a.Most
	}
	return s.days.Rounds.Most(b.window)+b.rounds > a.Most
}

// pay adds the bills to a node's total over all jobs and returns the node's updated account for
// this job. No day is charged for more than the job's maximum number of rounds (a.Most), because no
// more can have run. pay modifies the total argument and s.days in place, so they must not be
// shared with another node.
func (a *Account) pay(s nodeAccount, total *dp.Account, bills ...bill) nodeAccount {
	for _, b := range bills {
		if a.Window > 0 {
			a.payDays(s.days, total, b)
			s.Rounds = max(s.Rounds, s.days.Rounds.Most(b.window))
			continue
		}
		n := max(min(b.rounds, a.Most-s.Rounds), 0)
		total.Debit(b.window, &a.Round, n)
		if b.entry {
			total.Debit(b.window, &a.Entry, 1)
		}
		s.Rounds += n
	}
	s.entered = true
	return s
}

func (a *Account) payDays(days *Days, total *dp.Account, b bill) {
	if b.entry {
		for w, paid := range days.Entry.Runs(b.window) {
			days.Entry = days.Entry.Add(w, 1-paid)
			total.Debit(w, &a.Entry, 1-paid)
		}
	}
	if days.Rounds.Most(b.window)+b.rounds <= a.Most { // fast path: no day exceeds the budget
		days.Rounds.Raise(b.window, b.rounds)
		total.Debit(b.window, &a.Round, b.rounds)
		return
	}
	for w, paid := range days.Rounds.Runs(b.window) {
		n := max(min(b.rounds, a.Most-paid), 0)
		days.Rounds = days.Rounds.Add(w, n) // copy, because Runs is still iterating over the old counts
		total.Debit(w, &a.Round, n)
	}
}

// writeOffBills returns the charges for all rounds that may have run on the given days. A restore
// has lost the records of those days, so the worst case is assumed. Each row is charged for the
// remainder of the job's current run. It is also charged for as many further runs as could have
// read it during the lost days. Rows that arrived after those days are not charged.
func (a *Account) writeOffBills(s nodeAccount, r *WrittenOff, days dp.Window) (bills []bill) {
	rest := int64(min(r.To-min(r.To, max(r.After, s.Last)), maxRounds))
	if a.Shared { // every attempt is charged, and any number of them may have been lost
		rest = maxRounds
	}
	if a.Window == 0 {
		return []bill{{entry: !s.entered, rounds: rest}}
	}
	// The window moves every day, so each day may have added one charged attempt.
	entry, daily := a.Renews || r.After == 0 && s.Last == 0, int64(1)
	if entry {
		daily = a.entryInRounds()
	}
	every := time.Duration(min(r.EveryMS, mechanism.MaxWindow*24*3600e3)) * time.Millisecond
	for d := a.window(days.From).From; d < days.To; d++ {
		reading := min(int64(d)+int64(a.Window), int64(days.To)) - int64(max(d, days.From))
		runs := min(int64(mechanism.MaxRunsPerRow(int(reading), every)), maxRounds)
		b := bill{dp.Window{From: d, To: d + 1}, entry,
			rest + reading*daily + runs*int64(min(r.EveryRounds, maxRounds))}
		// one bill covers all days that were read only during the lost period
		if reading == int64(a.Window) {
			d = days.To - dp.Day(a.Window)
			b.window.To = d + 1
		}
		bills = append(bills, b)
	}
	return bills
}
