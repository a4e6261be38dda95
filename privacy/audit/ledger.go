package audit

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol"
	"choir.example/privacy/dp"
)

// Ledger counts what the rows of each node and day have paid for each private job. Prices are Rényi
// divergences, which add up at each order (Mironov 2017, Proposition 1). Nothing is ever given
// back.
//
// Coordinators and the verifier keep the same ledger. It computes with integers only. Only Read
// changes it; other changes return a new one.
type Ledger struct {
	Accounts map[string]*Account `json:",omitempty"` // by job, deleted or not
	// most that a row may pay over all jobs, by order; empty: there is no cap
	Cap []int64 `json:",omitempty"`
	// Filter is set from protocol 3 on. The cap then holds at one order: see dp.Account.Affords.
	Filter bool `json:",omitempty"`
	// by node: the first job that it paid for, unless it had paid for two before Filter was set
	First map[string]string `json:",omitempty"`
	// nodes that took over the rows of others, in the order of the log
	Successions []Succession `json:",omitempty"`

	// The rest follows from the above and from the log's dates, and is not stored.
	totals map[string]*total // by node; nil until needed
	day    dp.Day            // of the last date
	lost   dp.Window         // from the last date in a backup to the day of its restore
}

// A total is a node's running sum over all jobs. Nodes with the same history share one, and a round
// computes each new total once.
type total struct {
	dp.Account
	jobs int
	// Read has made it for one node, and changes it in place. No other total ever changes.
	unshared bool
	days     *Days // with sole: days that only this node has
}

var nothingPaid total

// IsZero reports whether there is nothing to store.
func (l Ledger) IsZero() bool {
	return len(l.Accounts)+len(l.Cap)+len(l.Successions) == 0 && !l.Filter
}

// Open checks a ledger that was decoded from JSON, and returns it with its running sums. day is
// that of the log's last date.
func (l Ledger) Open(day dp.Day) (Ledger, error) {
	if n := len(l.Cap); n != 0 && n != dp.Orders {
		return l, fmt.Errorf("the ledger's cap has %d orders", n)
	}
	for job, a := range l.Accounts {
		if a == nil {
			return l, errors.New("an account of the ledger is missing")
		}
		if !a.isConsistent() {
			return l, fmt.Errorf("the days in the account of job %s do not fit its window", job)
		}
	}
	for node, job := range l.First {
		if l.Accounts[job] == nil {
			return l, fmt.Errorf("the first job of node %s has no account", node)
		}
	}
	l.sum()
	return l.On(day), nil
}

// isConsistent reports whether exactly the nodes that paid for a window have days.
func (a *Account) isConsistent() bool {
	if a.Window < 0 || a.Window > mechanism.MaxWindow || len(a.Days) != len(a.Paid)*min(a.Window, 1) {
		return false
	}
	for node := range a.Paid {
		if a.Window > 0 && a.Days[node] == nil {
			return false
		}
	}
	return true
}

// sum computes the running sums.
func (l *Ledger) sum() {
	l.totals = nil
	for _, a := range l.Accounts {
		for node := range a.Paid {
			if l.totals[node] == nil {
				set(&l.totals, node, l.sumOf(node))
			}
		}
	}
}

func (l *Ledger) sumOf(node string) *total {
	t := new(total)
	for _, a := range l.Accounts { // no price is negative, so the order does not matter
		if _, paid := a.Paid[node]; paid {
			t.Account, t.jobs = t.Add(a.Of(node)), t.jobs+1
		}
	}
	if a := l.Accounts[l.First[node]]; a != nil {
		t.First = a.Cost(a.Most)
	}
	return t
}

func (l *Ledger) total(node string) *total {
	switch t := l.totals[node]; {
	case t != nil:
		return t
	case l.totals == nil: // nobody has paid, or a program has made the ledger
		return l.sumOf(node)
	}
	return &nothingPaid
}

// On returns the ledger for rounds that open on a day. Otherwise they open on the log's last date.
func (l Ledger) On(day dp.Day) Ledger {
	l.day = day
	return l
}

// Of returns what a node has paid over all jobs, by period.
func (l Ledger) Of(node string) dp.Account { return l.total(node).Clone() }

// Spent is what a node has paid over all jobs: at each order, the most of any period.
func (l Ledger) Spent(node string) dp.Price { return l.total(node).Most() }

// Refuses says which cap a node would pass with a round of a job, empty if none. Round 0 gathers
// statistics.
func (l Ledger) Refuses(job, node string, round uint64) string {
	return l.RefusesKind(job, node, round, round == 0)
}

// RefusesKind is Refuses for a round of any number that gathers statistics, or does not.
func (l Ledger) RefusesKind(job, node string, round uint64, statistics bool) string {
	a := l.Accounts[job]
	if a == nil {
		return ""
	}
	return l.refuses(a, l.payer(a, node), pricedRound{round, statistics}, l.filter())
}

// filter returns that of the cap, if there is one.
func (l *Ledger) filter() (f dp.Filter) {
	if len(l.Cap) > 0 {
		f = dp.NewFilter((*dp.Price)(l.Cap))
	}
	return f
}

// refusesAny is Refuses for a cohort. It returns the first node that would pass a cap.
func (l *Ledger) refusesAny(r *RoundOpened) (node, limit string) {
	a, allowed, filter := l.Accounts[r.Job], map[payer]bool{}, l.filter()
	if a == nil {
		return "", ""
	}
	for _, node := range r.Cohort {
		if p := l.payer(a, node); !allowed[p] {
			if limit := l.refuses(a, p, r.priced(), filter); limit != "" {
				return node, limit
			}
			if !p.total.unshared {
				allowed[p] = true
			}
		}
	}
	return "", ""
}

// A payer is all that decides what a node pays in a job, and whether it may.
type payer struct {
	nodeAccount
	total *total
}

func (l *Ledger) payer(a *Account, node string) payer {
	return payer{a.nodeAccount(node), l.total(node)}
}

// isFirstJob reports whether the job becomes the node's first, which fixes the order of its cap.
func (l *Ledger) isFirstJob(p payer) bool {
	only := p.total.jobs == 0 || p.total.jobs == 1 && p.entered
	return l.Filter && only && p.total.First == dp.Price{}
}

func (l *Ledger) refuses(a *Account, p payer, round pricedRound, filter dp.Filter) string {
	b := a.attemptBill(p.nodeAccount, round, l.day)
	switch {
	case a.Window > 0 && (l.day < 1 || l.day == math.MaxInt32):
		return "any budget, because the log gives its window no date"
	case a.refuses(p.nodeAccount, b, round.number):
		return "the job's epsilon"
	case len(l.Cap) == 0 || !b.entry && b.rounds == 0:
		return ""
	}
	price, paid := &a.Round, &p.total.Account
	if b.entry { // otherwise the bill is for one round
		cost := a.Cost(b.rounds)
		price = &cost
	}
	if l.isFirstJob(p) {
		begun := paid.Begin(a.Cost(a.Most))
		paid = &begun
	}
	if l.Filter && !filter.Admits(paid, b.window, price) ||
		!l.Filter && !paid.Most().Add(*price).Within(dp.Price(l.Cap)) {
		return "the federation's cap on epsilon"
	}
	return ""
}

// After returns the ledger after a record that was checked.
func (l Ledger) After(r Record) Ledger {
	var job string
	switch r := r.(type) {
	case *JobTerms:
		l.Accounts = maps.Clone(l.Accounts)
	case *RoundOpened:
		job = r.Job
	case *WrittenOff:
		job = r.Job
	case *JobUpdated:
		job = r.Terms.Job
	case *UpdateSettled:
		job = r.Job
	}
	if old := l.Accounts[job]; old != nil {
		a := *old
		a.Paid, a.Days = maps.Clone(a.Paid), maps.Clone(a.Days)
		l.Accounts, l.First, l.totals = maps.Clone(l.Accounts), maps.Clone(l.First), maps.Clone(l.totals)
		l.Accounts[job] = &a
	}
	l.read(r, false)
	return l
}

// Read is After in place, for reading a whole log: it copies nothing, and so changes all copies of
// the ledger and of its accounts.
func (l *Ledger) Read(r Record) { l.read(r, true) }

// read changes the ledger's tables, and with inPlace also the totals and days in them.
func (l *Ledger) read(r Record, inPlace bool) {
	switch r := r.(type) {
	case *JobTerms:
		if r.Protects() {
			set(&l.Accounts, r.Job, newAccount(r))
		}
	case *RoundOpened:
		l.charge(r, inPlace)
	case *WrittenOff:
		l.writeOff(r, inPlace)
	case *JobUpdated:
		l.update(r)
	case *UpdateSettled:
		l.settle(r, inPlace)
	case *Succeeded:
		l.inherit(r.Succession)
	case *Decision:
		if r.Action == DecidePolicy {
			l.Cap = r.Cap
		}
	case *ProtocolAdopted:
		l.Filter = protocol.PrivacyFilters.In(r.Version)
	case *Dated:
		l.day = dp.DayOf(time.UnixMilli(r.TimeMS))
	case *Restored:
		day := min(dp.DayOf(time.UnixMilli(r.TimeMS)), math.MaxInt32-1)
		l.lost = dp.Window{From: min(l.day, day), To: max(l.day, day) + 1}
	}
}

// charge charges the nodes that a round invites. Coordinators can read an update as soon as it is
// sent, whether it counts or not.
func (l *Ledger) charge(r *RoundOpened, inPlace bool) {
	l.edit(r.Job, r.Cohort, inPlace, func(a *Account, s nodeAccount, paid *dp.Account) nodeAccount {
		s = a.pay(s, paid, a.attemptBill(s, r.priced(), l.day))
		if r.Round > 0 {
			s.Last = r.Round
		}
		if s.days != nil {
			s.days.Last = l.day
		}
		return s
	})
}

// writeOff charges rounds that may have run after a backup, up to the job's budget.
// Running one of them again costs again.
func (l *Ledger) writeOff(r *WrittenOff, inPlace bool) {
	nodes := slices.Compact(slices.Sorted(slices.Values(r.Nodes)))
	l.edit(r.Job, nodes, inPlace, func(a *Account, s nodeAccount, paid *dp.Account) nodeAccount {
		s = a.pay(s, paid, a.writeOffBills(s, r, l.lost)...)
		s.Last = 0
		if s.days != nil {
			s.days.Last = 0
		}
		return s
	})
}

// edit changes what some nodes have paid in a job, once for each different history.
func (l *Ledger) edit(
	job string, nodes []string, inPlace bool, change func(*Account, nodeAccount,
		*dp.Account) nodeAccount,
) {
	a, after := l.Accounts[job], map[payer]payer{}
	if a == nil {
		return
	}
	if l.totals == nil {
		l.sum()
		if l.totals == nil && len(nodes) > 0 {
			l.totals = map[string]*total{}
		}
	}
	for _, node := range nodes {
		was := l.payer(a, node)
		begins := l.isFirstJob(was)
		now, known := after[was]
		if known {
			now.total.unshared = false
		} else {
			now = was.writable(a, inPlace)
			now.nodeAccount = change(a, now.nodeAccount, &now.total.Account)
			if !was.entered {
				now.total.jobs++
			}
			if begins {
				now.total.First = a.Cost(a.Most)
			}
			if now.total != was.total {
				after[was] = now
			}
		}
		if begins {
			set(&l.First, node, job)
		}
		l.totals[node] = now.total
		if now.days != nil {
			set(&a.Days, node, now.days)
		}
		set(&a.Paid, node, now.Paid)
	}
}

// writable returns the payer with a total and days that may be changed. It copies those that
// another node may share, and without inPlace both.
func (p payer) writable(a *Account, inPlace bool) payer {
	if !inPlace || !p.total.unshared {
		p.total = &total{Account: p.total.Clone(), jobs: p.total.jobs, unshared: inPlace}
	}
	if a.Window > 0 && (p.days == nil || p.days != p.total.days) {
		p.days = p.days.clone()
		if inPlace {
			p.total.days = p.days
		}
	}
	return p
}

// set sets an entry of a table that may be nil.
func set[V any](table *map[string]V, key string, v V) {
	if *table == nil {
		*table = map[string]V{}
	}
	(*table)[key] = v
}
