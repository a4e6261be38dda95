package web

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
)

// Size limits for the privacy officer's page. Each of its four lists is paginated separately, so
// the page does not grow with the number of nodes or over time.
const (
	// awaitingRows is the number of unapproved jobs per page. It is small because looking up each
	// job's terms requires a scan of the audit log.
	awaitingRows = 10
	approvedRows = 25
	orderRows    = 25
	// maxNamedNodes limits how many node names are shown for an unfinished erasure or recall order.
	maxNamedNodes = 20
	// periodLines is the maximum number of lines that show a node's privacy spending by period. The
	// node's own page lists every period.
	periodLines = 6
)

// clockSource is an optional interface of a Source that provides the current time. Without it, the
// last date in the log determines whether approvals have expired.
type clockSource interface{ Now() time.Time }

// officerBody is the data for the privacy officer's page: pending approvals, approved jobs,
// unfinished erasure and recall orders, and each node's privacy spending.
type officerBody struct {
	Policy state.Policy
	Delta  float64
	Unit   string

	HasDevices bool

	Awaiting []awaitingRow
	Approved []approvedRow
	Orders   []orderRow
	Advice   []string // advice on completing the unfinished orders
	Nodes    []spendingRow

	AwaitingPager, ApprovedPager, OrderPager, NodePager pager
}

type awaitingRow struct {
	Job, Why string
	Terms    []oversight.Line
}

type approvedRow struct {
	*state.Job
	Purpose string
}

type orderRow struct {
	oversight.Order
	Named string
}

type spendingRow struct {
	audit.Spending
	Gone  bool
	Lines []oversight.Period
}

func (c *console) officer(r *http.Request, s *state.State) (view, error) {
	b := officerBody{Policy: s.Policy, Delta: protect.TotalsDelta(s.Policy.Delta),
		Unit: oversight.UnitNote}
	b.Awaiting, b.AwaitingPager = awaiting(r, s, c.now(s))
	b.Approved, b.ApprovedPager = approved(r, s, c.now(s))
	b.Orders, b.OrderPager = openOrders(r, s)
	b.Advice = append(orderAdvice(s, b.Orders), erasureCaveats(s)...)
	names := s.NodeNames()
	highest, charged := s.HighestDeviceSpending(b.Delta)
	if charged {
		names = slices.Insert(names, 0, highest.Node)
	}
	b.HasDevices = charged || s.DeviceCount() > 0
	if b.HasDevices {
		b.Unit += " " + oversight.DeviceTotalsNote
	}
	b.NodePager = pageBy(r, "nodes", pageRows, len(names))
	for _, one := range s.Ledger.Spending(pageSlice(b.NodePager, names), b.Delta) {
		b.Nodes = append(b.Nodes, spendingRow{one, s.Member(one.Node).Revoked,
			oversight.MergePeriods(oversight.Periods(one.Periods), periodLines)})
	}
	return view{"officer", "officer", "Officer", b}, nil
}

func (c *console) now(s *state.State) time.Time {
	if source, ok := c.source.(clockSource); ok {
		return source.Now()
	}
	return time.Unix(s.Day*24*3600, 0)
}

// awaiting returns one page of the jobs that are waiting for an officer's approval.
func awaiting(r *http.Request, s *state.State, now time.Time) ([]awaitingRow, pager) {
	var all []awaitingRow
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		if j := s.Jobs[name]; !j.Ended() {
			if why := s.WhyUnapproved(j, now); why != "" {
				all = append(all, awaitingRow{Job: name, Why: why})
			} else if s.UpdateAwaitsApproval(j) {
				all = append(all,
					awaitingRow{Job: name, Why: "has an update that exceeds its approved terms"})
			}
		}
	}
	p := pageBy(r, "jobs", awaitingRows, len(all))
	rows := pageSlice(p, all)
	for i, row := range rows {
		if terms := oversight.TermsOf(s.TermRecords(row.Job), row.Job); terms != nil {
			rows[i].Terms = terms.Lines()
		}
	}
	return rows, p
}

// approved returns one page of the jobs with a valid approval. Jobs that have ended come last, and
// remain listed after their approval expires.
func approved(r *http.Request, s *state.State, now time.Time) (rows []approvedRow, p pager) {
	var all, ended []*state.Job
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		switch j := s.Jobs[name]; {
		case j.Approved == "":
		case j.Ended():
			ended = append(ended, j)
		case s.WhyUnapproved(j, now) == "":
			all = append(all, j)
		}
	}
	all = append(all, ended...)
	p = pageBy(r, "approved", approvedRows, len(all))
	for _, j := range pageSlice(p, all) {
		rows = append(rows, approvedRow{j, j.MustSpec().Purpose})
	}
	return rows, p
}

// openOrders returns one page of the erasure and recall orders that some nodes have not carried
// out. It lists the newest first, because an order that a node has rejected stays in the list
// permanently. Such old orders could otherwise fill the first page.
func openOrders(r *http.Request, s *state.State) (rows []orderRow, p pager) {
	var open audit.Orders
	for _, o := range slices.Backward(s.Orders) {
		awaited := func(node string) bool { return o.Answers[node].Outcome != audit.OutcomeUnverified }
		if slices.ContainsFunc(o.Outstanding(), awaited) {
			open = append(open, o)
		}
	}
	p = pageBy(r, "orders", orderRows, len(open))
	for _, one := range pageSlice(p, open) {
		o := oversight.OrderOf(one, func(node string) bool { return s.Member(node).Revoked })
		rows = append(rows, orderRow{o, oversight.JoinFirst(o.Outstanding, maxNamedNodes)})
	}
	return rows, p
}

// orderAdvice returns advice on how to complete the erasure and recall orders shown on the page.
// The page omits erasure orders that nodes confirmed under the rules of an older version of choir.
// If there are any, the advice says how many.
func orderAdvice(s *state.State, shown []orderRow) []string {
	var orders []oversight.Order
	for _, row := range shown {
		row.Unchecked = nil
		orders = append(orders, row.Order)
	}
	lines, older := oversight.Advice(orders...), 0
	for _, o := range s.Orders {
		if o.Order.Action == audit.OrderErase && len(o.Checked())+len(o.Outstanding()) < len(o.Asked) {
			older++
		}
	}
	if older > 0 {
		lines = append(lines, oversight.DescribeLegacyErasures(older), oversight.LegacyDoneNote)
	}
	return lines
}

// erasureCaveats returns the limits of all erasures, including those that are no longer open.
func erasureCaveats(s *state.State) []string {
	var erasures []oversight.Order
	for _, o := range s.Orders {
		if o.Order.Erases() {
			erasures = append(erasures,
				oversight.OrderOf(o, func(node string) bool { return s.Member(node).Revoked }))
		}
	}
	lines := oversight.Caveats(s.Moves, erasures...)
	if len(erasures) > 0 {
		lines = append(lines, oversight.CopiesNote)
	}
	return lines
}

// periodsBody is the data for the page of one node's privacy spending by period, newest first.
type periodsBody struct {
	spendingRow
	Delta float64
	Unit  string
	Pager pager
}

func periods(r *http.Request, s *state.State) (view, error) {
	name := names.Resolve(r.PathValue("node"))
	if _, ok := s.Nodes[name]; !ok && !s.Ledger.HasPaid(name) {
		return view{}, errNotFound
	}
	b := periodsBody{Delta: protect.TotalsDelta(s.Policy.Delta), Unit: oversight.UnitNote}
	if device.IsName(name) {
		b.Unit += " " + oversight.DeviceTotalsNote
	}
	b.Spending = s.Ledger.Spending([]string{name}, b.Delta)[0]
	all := oversight.Periods(b.Periods)
	slices.Reverse(all)
	b.Pager = pageOf(r, uint64(len(all)))
	b.Lines = pageSlice(b.Pager, all)
	return view{"periods", "officer", "Epsilon spent by " + name, b}, nil
}
