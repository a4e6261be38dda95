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

// Ledger tracks the privacy budget that each private job has spent on each node. For jobs with a
// window, it tracks the rows of each day separately. Costs are Rényi divergences, which compose by
// addition at each order (Mironov 2017, Proposition 1). Spent budget is never refunded.
//
// The coordinators and the verifier compute the same ledger, using only integer arithmetic. Read
// modifies the ledger in place. All other methods that change it return a new ledger.
type Ledger struct {
	Accounts map[string]*Account `json:",omitempty"` // keyed by job name; includes deleted jobs
	// Cap is the maximum privacy budget that a row may spend over all jobs, with one value per
	// Rényi order. It is empty if there is no such limit.
	Cap []int64 `json:",omitempty"`
	// Filter is true from protocol version 3 on. Each node's spending is then compared with Cap at
	// a single Rényi order. This makes the cap valid even if later jobs are chosen based on the
	// results of earlier ones. The technique is known as a privacy filter; see dp.Account.Affords.
	Filter bool `json:",omitempty"`
	// Protocol is the newest protocol version that the log records, or 0 if that is below 6.
	Protocol uint32 `json:",omitempty"`
	// The map First gives, for each node, the first job in which the node spent privacy budget.
	// That job determines the Rényi order at which the node's spending is compared with Cap. A node
	// has no entry if it had spent budget in several jobs before Ledger.Filter became true.
	First map[string]string `json:",omitempty"`
	// Successions lists the nodes that took over another node's rows, in log order.
	Successions []Succession `json:",omitempty"`

	// `totals` caches each node's spending over all jobs, keyed by node name. It is nil until it is
	// first needed.
	//
	// This field and those below are not stored. They are derived from the stored fields and from
	// the dates in the audit log.
	totals map[string]*total
	day    dp.Day // the log's last date
	// `lost` is the range of days whose records may have been lost in the latest restore from a
	// backup. It runs from the last date in the backup to the day of the restore.
	lost dp.Window
}

// total is the privacy budget that a node has spent over all jobs. Nodes that took part in the same
// rounds share one total. When a round opens, the new total is therefore computed once for all of
// them.
type total struct {
	dp.Account
	jobs int
	// unshared is true if Read created this total for a single node and may modify it in place. All
	// other totals are immutable.
	unshared bool
	// `days` points to the node's per-day spending if that value may be modified in place, because
	// no other node shares it. This field is used only if `unshared` is true.
	days *Days
}

var nothingPaid total

// IsZero reports whether the ledger is empty and need not be stored.
func (l Ledger) IsZero() bool {
	return len(l.Accounts)+len(l.Cap)+len(l.Successions) == 0 && !l.Filter
}

// Open validates a ledger that was decoded from JSON, and returns it with each node's total
// spending recomputed. `day` is the last date in the audit log.
func (l Ledger) Open(day dp.Day) (Ledger, error) {
	if n := len(l.Cap); n != 0 && n != dp.Orders {
		return l, fmt.Errorf("the ledger's cap has the wrong number of Rényi orders (%d)", n)
	}
	for job, a := range l.Accounts {
		if a == nil {
			return l, errors.New("a job's account is missing from the ledger")
		}
		if !a.isConsistent() {
			return l, fmt.Errorf("the per-day charges of job %s are inconsistent with its window", job)
		}
	}
	for node, job := range l.First {
		if l.Accounts[job] == nil {
			return l, fmt.Errorf("the ledger has no account for the first job of node %s", node)
		}
	}
	l.sum()
	return l.On(day), nil
}

// isConsistent reports whether a decoded account is well formed. a.Window (the number of recent
// days that the job reads) must be between 0 and mechanism.MaxWindow. If the job has a window,
// a.Days and a.Paid must list the same nodes. Otherwise a.Days must be empty.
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

// sum recomputes the privacy budget that each node has spent over all jobs.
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
	// The map's random iteration order does not affect the sum, because costs are never negative.
	for _, a := range l.Accounts {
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
	// The totals have not been computed. Either no node has spent any budget, or the caller built
	// the Ledger without calling Open.
	case l.totals == nil:
		return l.sumOf(node)
	}
	return &nothingPaid
}

// On returns a copy of the ledger that uses the given day as the current date. The date matters for
// jobs that read only the rows of recent days. By default, the ledger uses the log's last date.
func (l Ledger) On(day dp.Day) Ledger {
	l.day = day
	return l
}

// Of returns the budget that a node has spent over all jobs, by period.
func (l Ledger) Of(node string) dp.Account { return l.total(node).Clone() }

// Spent returns the privacy budget that a node has spent over all jobs. Rows that arrived on
// different days may have spent different amounts, so the result is the maximum at each Rényi
// order.
func (l Ledger) Spent(node string) dp.Price { return l.total(node).Most() }

// Refuses checks whether a node has enough privacy budget left to participate in a round of a job.
// It returns "" if so, and otherwise a description of the limit that the node would exceed. Round 0
// is treated as the statistics round.
func (l Ledger) Refuses(job, node string, round uint64) string {
	return l.RefusesKind(job, node, round, round == 0)
}

// RefusesKind is like Refuses, but the caller specifies whether the round is a statistics round.
func (l Ledger) RefusesKind(job, node string, round uint64, statistics bool) string {
	a := l.Accounts[job]
	if a == nil {
		return ""
	}
	return l.refuses(a, l.payer(a, node), pricedRound{round, statistics}, l.filter())
}

// filter returns the check that enforces the federation's cap on epsilon. It returns the zero value
// if there is no cap.
func (l *Ledger) filter() (f dp.Filter) {
	if len(l.Cap) > 0 {
		f = dp.NewFilter((*dp.Price)(l.Cap))
	}
	return f
}

// refusesAny checks whether every node in a round's cohort has enough privacy budget left. It
// returns the first node that does not, and a description of the limit that this node would exceed.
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

// payer holds a node's spent privacy budget, both in one job and over all jobs. Two nodes with
// equal payer values are charged the same for a round, and reach the same limits.
type payer struct {
	nodeAccount
	total *total
}

func (l *Ledger) payer(a *Account, node string) payer {
	return payer{a.nodeAccount(node), l.total(node)}
}

// isFirstJob reports whether the job that is being charged should now be recorded as the node's
// first private job. The first job determines the Rényi order at which the federation's cap on
// epsilon is enforced for that node.
func (l *Ledger) isFirstJob(p payer) bool {
	only := p.total.jobs == 0 || p.total.jobs == 1 && p.entered
	return l.Filter && only && p.total.First == dp.Price{}
}

func (l *Ledger) refuses(a *Account, p payer, round pricedRound, filter dp.Filter) string {
	b := a.attemptBill(p.nodeAccount, round, l.day)
	switch {
	case a.Window > 0 && (l.day < 1 || l.day == math.MaxInt32):
		return "any budget, because the log has no date for the job's window"
	case a.refuses(p.nodeAccount, b, round.number):
		return "the job's epsilon"
	case len(l.Cap) == 0 || !b.entry && b.rounds == 0:
		return ""
	}
	price, paid := &a.Round, &p.total.Account
	// This attempt is charged for the job's statistics round, in addition to the usual cost of one
	// training round.
	if b.entry {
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

// After returns the ledger that results from applying a record, which must already have been
// validated. It does not modify l.
func (l Ledger) After(r Record) Ledger {
	var job string
	switch r := r.(type) {
	case *JobTerms:
		l.Accounts = maps.Clone(l.Accounts)
	case *RoundOpened:
		job = r.Job
	case *Admitted:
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

// Read is like After but modifies the ledger in place, which is faster for reading a whole log. It
// copies nothing, so the change also affects all copies of the ledger and of its accounts.
func (l *Ledger) Read(r Record) { l.read(r, true) }

// read applies a record to the ledger's maps. The maps point to each node's total spending and
// per-day spending. If inPlace is true, read modifies these values directly instead of copying them
// first.
func (l *Ledger) read(r Record, inPlace bool) {
	switch r := r.(type) {
	case *JobTerms:
		if r.Protects() {
			a := newAccount(r)
			a.NeedsApproval = a.Central && protocol.DeviceCaps.In(l.Protocol)
			set(&l.Accounts, r.Job, a)
		}
	case *RoundOpened:
		l.charge(r, inPlace)
	case *Admitted:
		l.charge(&RoundOpened{Job: r.Job, Round: r.Round, RoundKind: r.RoundKind, Cohort: r.Devices},
			inPlace)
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
		if protocol.DeviceCaps.In(r.Version) {
			l.Protocol = r.Version
		}
	case *Dated:
		l.day = dp.DayOf(time.UnixMilli(r.TimeMS))
	case *Restored:
		day := min(dp.DayOf(time.UnixMilli(r.TimeMS)), math.MaxInt32-1)
		l.lost = dp.Window{From: min(l.day, day), To: max(l.day, day) + 1}
	}
}

// charge adds the privacy cost of a round to every invited node when the round opens. It does not
// wait until a node's update is accepted, because coordinators can read an update as soon as it is
// sent.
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

// writeOff handles a restore from a backup. Rounds may have run after the backup was taken, so it
// charges the nodes for all such rounds, up to the job's limit. If one of these rounds runs again,
// the nodes are charged again.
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

// edit updates the privacy budget that the given nodes have spent in a job. The `change` callback
// computes the new amount. It is called only once for each group of nodes whose spending has been
// identical so far.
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

// writable returns a version of p that is safe to modify. It normally copies the node's total
// spending and its per-day spending. If inPlace is true, it copies only the values that are shared
// with other nodes.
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

// set sets a map entry, and allocates the map first if it is nil.
func set[V any](table *map[string]V, key string, v V) {
	if *table == nil {
		*table = map[string]V{}
	}
	(*table)[key] = v
}
