package audit

import (
	"sort"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Account tracks the privacy budget that each node has spent in one job. To charge a node is to add
// a cost to its spent budget. `Entry` is the one-time cost of the statistics round, and `Round` is
// the cost of one training round.
//
// A row is charged for at most the statistics round and `Most` training rounds. This limit is fixed
// in advance. It is therefore valid to compute the job's epsilon at the Rényi order that gives the
// lowest value.
type Account struct {
	Entry, Round dp.Price
	// `Most` is the job's limit on how many training rounds may use the same row. More rounds would
	// exceed the job's privacy budget.
	Most int64
	// Paid counts the rounds on which each node has spent privacy budget, keyed by node name. It
	// omits nodes that have not been charged in this job.
	Paid map[string]Paid `json:",omitempty"`
	// `Shared` is true if each node adds only a share of the job's noise. In such a job, every
	// attempt at a round draws fresh noise and spends privacy budget.
	//
	// A round's cost (Account.Round) is computed from the node's own noise share alone. The
	// recorded spending is therefore valid, and the federation's cap on epsilon holds, even if all
	// other nodes are dishonest.
	Shared bool `json:",omitempty"`

	// Window is the number of days of rows that a round reads, ending with the day of the round. 0
	// means that a round reads all rows.
	Window int `json:",omitempty"`
	// Days maps a node's name to its spent privacy budget, broken down by the day on which the rows
	// arrived. It is used only if Window > 0. It then lists the same nodes as the `Paid` map.
	Days map[string]*Days `json:",omitempty"`
	// Renews is true if a job update has allowed the statistics round to run again.
	Renews bool `json:",omitempty"`

	// Central is true if the coordinators add the noise. Every attempt then has a new noised sum, and
	// costs one round. If Statistics is true, this includes attempts at the statistics round.
	Central, Statistics bool `json:",omitempty"`
	// NeedsApproval is true if the job needs approval under a cap, because it trusts the
	// coordinators. Jobs from before protocol version 6 do not.
	NeedsApproval bool `json:",omitempty"`
}

// Paid counts the rounds of one job on which a node has spent privacy budget.
type Paid struct {
	// Rounds is the number of training rounds that were charged to the node's budget. If the job
	// reads only recent days, each day's rows have their own count, and Rounds is the highest
	// count.
	Rounds int64
	// Last is the number of the last round that was charged to the node's budget. Another attempt
	// at this round normally spends no further budget.
	Last uint64
}

// Days tracks a node's spent privacy budget in a job that reads only the rows of recent days. The
// rows of each day have their own counts. Nodes with identical counts may share one Days value.
type Days struct {
	// `Entry` holds a count for each day. The count is 1 if the statistics round has spent privacy
	// budget of that day's rows, and 0 otherwise.
	Entry  dp.Counts `json:",omitzero"`
	Rounds dp.Counts `json:",omitzero"`
	// Last is the day of the most recent round on which the node spent privacy budget. If that
	// round is retried on a different day, the node spends budget on it again.
	Last dp.Day `json:",omitempty"`
}

// clone returns a copy of d that may be modified in place. d may be nil.
func (d *Days) clone() *Days {
	if d == nil {
		return new(Days)
	}
	// The copy can share Entry with the original, because Entry is never modified in place.
	return &Days{d.Entry, d.Rounds.Clone(), d.Last}
}

// maxRounds is an upper bound on the number of rounds of any job.
const maxRounds = 1 << 21

// newAccount creates the account of a private job. The terms must have passed Check.
func newAccount(t *JobTerms) *Account {
	// Parsing cannot fail, because the log rejects terms whose privacy settings cannot be parsed.
	p, _ := t.Mechanism()
	a := &Account{Entry: dp.Price(t.EntryPrice), Round: dp.Price(t.RoundPrice),
		Shared: mechanism.SharesNoise(p), Window: min(max(p.Window, 0), mechanism.MaxWindow)}
	a.Most = int64(sort.Search(maxRounds, func(n int) bool {
		return !a.Cost(int64(n) + 1).Within(dp.Price(t.Budget))
	}))
	if mechanism.Central(p) {
		a.Central, a.Statistics, a.Most = true, p.Statistics, min(a.Most, int64(p.Contributions))
	}
	return a
}

// Cost returns the privacy cost of the statistics round plus the given number of training rounds.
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

// Epsilon returns the highest epsilon that any row of any node has spent in this job. `entry` is
// the privacy cost of the statistics round, and `round` is the cost of one training round.
//
// Pass a.Entry and a.Round to get the worst case. In a job with shared noise, the caller can
// instead pass the lower costs that apply if the other nodes are honest.
func (a *Account) Epsilon(entry, round dp.Price, delta float64) float64 {
	// Both variables hold the highest number of training rounds that a row has been charged for.
	// `others` covers all rows. `entered` covers only the rows that were also charged for the
	// statistics round, and is -1 if there are none.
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

// nodeAccount is the privacy budget that one node has spent in one job.
type nodeAccount struct {
	Paid
	entered bool
	days    *Days
}

func (a *Account) nodeAccount(node string) nodeAccount {
	p, entered := a.Paid[node]
	return nodeAccount{p, entered, a.Days[node]}
}

// bill is a privacy cost to charge to a node because of one audit log record. It applies to the
// rows that arrived on the days in `window`, and covers a number of training rounds. If `entry` is
// true, it also covers the statistics round, which is charged only once for each day's rows.
type bill struct {
	window dp.Window
	entry  bool
	rounds int64
}

// window returns the range of days whose rows are read by a round that opens on the given day. It
// returns the zero value if the job reads all rows.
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

// attemptBill returns the privacy cost of one attempt at a round for one node. A repeated attempt
// normally costs nothing, because the node resends the same bytes. There are these exceptions:
//
//   - In a job with shared or central noise, each attempt draws fresh noise.
//   - In a job that reads only recent days, an attempt on a new day reads different rows.
func (a *Account) attemptBill(s nodeAccount, round pricedRound, day dp.Day) bill {
	b := bill{window: a.window(day), entry: !s.entered}
	again := s.entered && round.number == s.Last
	if a.Window > 0 {
		again = again && s.days.Last == day
		b.entry = round.statistics && !again
	}
	switch {
	case !round.statistics && (!again || a.Shared || a.Central), a.Statistics:
		b.rounds = 1
	case b.entry && s.days != nil && s.days.Entry.Most(b.window) > 0:
		b.rounds = a.entryInRounds()
	}
	return b
}

// entryInRounds returns a number of training rounds that together cost at least as much privacy
// budget as the statistics round, at every Rényi order. If rows are used for statistics a second
// time, they are charged for this many training rounds. As a result, the job's limit on rounds
// (a.Most) also limits how often statistics can be repeated.
func (a *Account) entryInRounds() (n int64) {
	for i, round := range a.Round {
		n = max(n, min(a.Entry[i]/max(round, 1), maxRounds)+1)
	}
	return n
}

// refuses reports whether charging b to a node would exceed the job's privacy budget for any of the
// node's rows.
func (a *Account) refuses(s nodeAccount, b bill, round uint64) bool {
	switch {
	case a.Window == 0:
		return s.Rounds+b.rounds > a.Most ||
			// Also reject the statistics round (round 0) if the node has no privacy budget left for
			// training. This can happen even before the job starts: after a restore from a backup,
			// the node is charged for all planned rounds.
			round == 0 && s.Rounds >= max(a.Most, 1)
	case s.days == nil:
		return b.rounds > a.Most
	}
	return s.days.Rounds.Most(b.window)+b.rounds > a.Most
}

// pay charges the given privacy costs to a node, and returns the node's updated account for this
// job. It also adds the costs to `total`, the node's spending over all jobs. A row is charged for
// at most a.Most rounds, because the job cannot have used the row more often.
//
// `total` and s.days are modified in place, so they must not be shared with another node.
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
	// Fast path: no day's rows would exceed the job's limit on rounds (a.Most), so charge all of
	// b.rounds to every day.
	if days.Rounds.Most(b.window)+b.rounds <= a.Most {
		days.Rounds.Raise(b.window, b.rounds)
		total.Debit(b.window, &a.Round, b.rounds)
		return
	}
	for w, paid := range days.Rounds.Runs(b.window) {
		n := max(min(b.rounds, a.Most-paid), 0)
		// Add returns a copy. The counts must not change in place, because the loop is iterating
		// over them.
		days.Rounds = days.Rounds.Add(w, n)
		total.Debit(w, &a.Round, n)
	}
}

// writeOffBills returns the privacy costs to charge a node after the coordinators were restored
// from a backup. `days` is the range of days whose audit records were lost. writeOffBills assumes
// that the job ran every round that it could have run on those days.
//
// Each row is therefore charged for the rest of the job's current run, and for every later run that
// could have read the row. Rows that arrived after those days are not charged.
func (a *Account) writeOffBills(s nodeAccount, r *WrittenOff, days dp.Window) (bills []bill) {
	rest := int64(min(r.To-min(r.To, max(r.After, s.Last)), maxRounds))
	// With shared or central noise, every attempt spends budget. The restore may have lost any number
	// of attempts, so charge the maximum.
	if a.Shared || a.Central {
		rest = maxRounds
	}
	if a.Window == 0 {
		return []bill{{entry: !s.entered, rounds: rest}}
	}
	// If a round is retried on a new day, it reads different rows and is charged again. Assume one
	// such retry on each day whose audit records were lost.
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
		// The job can read the rows of day d for a.Window days. If the records of all those days
		// are lost, the rows are charged for a full window. The rows of later days cost the same,
		// as long as their whole window is lost too. Use one bill for all these rows.
		if reading == int64(a.Window) {
			d = days.To - dp.Day(a.Window)
			b.window.To = d + 1
		}
		bills = append(bills, b)
	}
	return bills
}
