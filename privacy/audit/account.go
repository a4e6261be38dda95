package audit

import (
	"sort"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Account holds a job's prices, and how often each node paid them. No row pays more than
// Cost(Most), which is fixed in advance. So the job's own epsilon may take its best order.
type Account struct {
	Entry, Round dp.Price
	Most         int64           // training rounds that the job's budget allows a row
	Paid         map[string]Paid `json:",omitempty"` // nodes that paid the entry, or any day
	// Shared is set for a job with shared noise. Each attempt at a round then draws anew and is
	// charged. Round counts only a node's own share, so totals and the cap hold against everybody.
	Shared bool `json:",omitempty"`

	// Window is the number of days that a round reads, up to its own; 0 if it reads all rows.
	Window int              `json:",omitempty"`
	Days   map[string]*Days `json:",omitempty"` // with a window: for each node in Paid
	Renews bool             `json:",omitempty"` // an update may have gathered statistics again
}

// Paid counts a node's charges in one job.
type Paid struct {
	Rounds int64  // training rounds; with a window, of the day that has paid most
	Last   uint64 // number of the round whose further attempts cost nothing
}

// Days counts what a node's rows of each day have paid in a job with a window. Nodes with the same
// history share one.
type Days struct {
	Entry  dp.Counts `json:",omitzero"` // 1 if the day has paid the entry
	Rounds dp.Counts `json:",omitzero"`
	Last   dp.Day    `json:",omitempty"` // the only day on which Paid.Last holds
}

// clone returns days that may be changed in place; d may be nil.
func (d *Days) clone() *Days {
	if d == nil {
		return new(Days)
	}
	return &Days{d.Entry, d.Rounds.Clone(), d.Last} // Entry never changes in place
}

// maxRounds is more than any job has.
const maxRounds = 1 << 21

// newAccount opens the account of a private job. The terms must have passed Check.
func newAccount(t *JobTerms) *Account {
	p, _ := t.Mechanism() // the log refuses settings that cannot be read
	a := &Account{Entry: dp.Price(t.EntryPrice), Round: dp.Price(t.RoundPrice),
		Shared: mechanism.SharesNoise(p), Window: min(max(p.Window, 0), mechanism.MaxWindow)}
	a.Most = int64(sort.Search(maxRounds, func(n int) bool {
		return !a.Cost(int64(n) + 1).Within(dp.Price(t.Budget))
	}))
	return a
}

// Cost is the price of the entry and a number of training rounds.
func (a *Account) Cost(rounds int64) dp.Price { return a.Entry.Add(a.Round.Times(rounds)) }

// Of returns what a node has paid in this job.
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

// Epsilon returns the most that a row of any node has spent in this job, at some prices: the
// account's own, or those that hold if peers are honest.
func (a *Account) Epsilon(entry, round dp.Price, delta float64) float64 {
	entered, others := int64(-1), int64(0) // most rounds of rows that paid the entry, and of all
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

// nodeAccount is all that an account knows of one node.
type nodeAccount struct {
	Paid
	entered bool
	days    *Days
}

func (a *Account) nodeAccount(node string) nodeAccount {
	p, entered := a.Paid[node]
	return nodeAccount{p, entered, a.Days[node]}
}

// A bill is what a record charges one node: on each day of a window, the entry unless that day has
// paid it, and a number of rounds.
type bill struct {
	window dp.Window
	entry  bool
	rounds int64
}

// window returns the days that a round reads if it opens on a day.
func (a *Account) window(day dp.Day) dp.Window {
	if a.Window == 0 {
		return dp.Window{}
	}
	return dp.Window{From: max(day+1-dp.Day(a.Window), 0), To: day + 1}
}

// A pricedRound is what the price of a round depends on.
type pricedRound struct {
	number     uint64
	statistics bool // round 0 gathers them, and after an update a later one may
}

func (r *RoundOpened) priced() pricedRound {
	return pricedRound{r.Round, r.Round == 0 || r.RoundKind == roundStatistics}
}

// attemptBill returns the bill for an attempt at a round. A node sends the same bytes in each
// attempt, unless the noise is shared or the window has moved.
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

// entryInRounds returns how many rounds cost at least the entry, at each order. A day that pays for
// statistics a second time pays in rounds, and so stays within Cost(Most).
func (a *Account) entryInRounds() (n int64) {
	for i, round := range a.Round {
		n = max(n, min(a.Entry[i]/max(round, 1), maxRounds)+1)
	}
	return n
}

// refuses reports whether a bill would take a row past the job's budget.
func (a *Account) refuses(s nodeAccount, b bill, round uint64) bool {
	switch {
	case a.Window == 0:
		return s.Rounds+b.rounds > a.Most ||
			round == 0 && s.Rounds >= max(a.Most, 1) // written off before it began
	case s.days == nil:
		return b.rounds > a.Most
	}
	return s.days.Rounds.Most(b.window)+b.rounds > a.Most
}

// pay adds some bills to a node's total over all jobs, and returns its standing after them. No day
// pays for more than Most rounds, because no more can have run. It changes the total and the days
// in place, so no other node may share them.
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
	if days.Rounds.Most(b.window)+b.rounds <= a.Most { // the usual case, in one step
		days.Rounds.Raise(b.window, b.rounds)
		total.Debit(b.window, &a.Round, b.rounds)
		return
	}
	for w, paid := range days.Rounds.Runs(b.window) {
		n := max(min(b.rounds, a.Most-paid), 0)
		days.Rounds = days.Rounds.Add(w, n) // not in place: Runs still reads the old counts
		total.Debit(w, &a.Round, n)
	}
}

// writeOffBills returns the bills for all rounds that may have run on some days after a backup. A
// row can have been in the rest of the job's run, and in as many further runs as fit into the lost
// days whose windows hold it. Rows of later days pay nothing.
func (a *Account) writeOffBills(s nodeAccount, r *WrittenOff, days dp.Window) (bills []bill) {
	rest := int64(min(r.To-min(r.To, max(r.After, s.Last)), maxRounds))
	if a.Shared { // any number of attempts may be lost
		rest = maxRounds
	}
	if a.Window == 0 {
		return []bill{{entry: !s.entered, rounds: rest}}
	}
	// each new day may have cost an attempt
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
		if reading == int64(a.Window) { // so it is for all days whose windows were lost whole
			d = days.To - dp.Day(a.Window)
			b.window.To = d + 1
		}
		bills = append(bills, b)
	}
	return bills
}
