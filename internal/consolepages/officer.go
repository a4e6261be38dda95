package consolepages

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"choir.example/internal/job/protect"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// Size limits for the privacy officer's page. Each of its lists is paginated separately, so
// the page does not grow with the number of nodes or over time.
const (
	// taskRows is the number of unapproved jobs, open orders and regroupings per page.
	taskRows = 5
	// maxNamedNodes limits how many node names are shown for an unfinished erasure or recall order.
	maxNamedNodes = 3
	// periodLines is the maximum number of lines that show a node's privacy spending by period. The
	// node's own page lists every period.
	periodLines = 3
)

// clockSource is an optional interface of a Source that provides the current time. Without it, the
// last date in the log determines whether approvals have expired.
type clockSource interface{ Now() time.Time }

// officerBody is the data for the privacy officer's page: pending approvals, unfinished erasure and
// recall orders, regroupings, each job's protection, and each node's privacy spending.
type officerBody struct {
	Policy state.Policy
	Delta  float64
	Unit   string

	HasDevices bool

	Awaiting    []awaitingRow
	Jobs        []protectionRow
	Regroupings []regroupingRow
	Orders      []orderRow
	Advice      []advice.Text // advice on completing the unfinished orders
	Nodes       []spendingRow

	AwaitingPager, JobPager, RegroupingPager, OrderPager, NodePager pager
}

type awaitingRow struct {
	Job, Why string
	Terms    []oversight.Line
}

type protectionRow struct {
	Name, State string
	Terms       *oversight.Terms
	Approval    *approval      // nil if the job has been deleted
	Served      *state.Release // nil if no release of the job is in service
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
	index, err := c.indexer.indexOf(s.Log)
	if err != nil {
		return view{}, err
	}
	terms := oversight.Jobs{}
	for _, one := range index.terms {
		terms.Read(one.Record)
	}
	b.Awaiting, b.AwaitingPager = awaiting(r, s, terms, c.now(s))
	b.Jobs, b.JobPager = protections(r, s, terms, c.now(s))
	b.Regroupings, b.RegroupingPager = regroupings(r, s, index)
	b.Orders, b.OrderPager = openOrders(r, s)
	b.Advice = append(orderAdvice(s, b.Orders), erasureCaveats(s)...)
	names := slices.DeleteFunc(slices.Clone(s.NodeNames()), func(node string) bool {
		return !s.Ledger.HasPaid(node) && s.Ledger.Spent(node) == dp.Price{}
	})
	highest, charged := s.HighestDeviceSpending(b.Delta)
	if charged {
		names = slices.Insert(names, 0, highest.Node)
	}
	b.HasDevices = charged || s.DeviceCount() > 0
	if b.HasDevices {
		b.Unit += " " + oversight.DeviceTotalsNote
	}
	b.NodePager = pageBy(r, "nodes", sectionRows, len(names))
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
func awaiting(
	r *http.Request, s *state.State, jobs oversight.Jobs, now time.Time,
) ([]awaitingRow, pager) {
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
	p := pageBy(r, "jobs", taskRows, len(all))
	rows := pageSlice(p, all)
	for i, row := range rows {
		if terms := jobs[row.Job]; terms != nil {
			rows[i].Terms = terms.Lines()
		}
	}
	return rows, p
}

// protections returns one page of all jobs: those that may still run, then those whose release is
// served, then the others. A deleted job is listed while its release is served.
func protections(
	r *http.Request, s *state.State, terms oversight.Jobs, now time.Time,
) ([]protectionRow, pager) {
	served := servedByJob(s)
	listed := slices.AppendSeq(slices.Collect(maps.Keys(s.Jobs)), maps.Keys(served))
	slices.Sort(listed)
	var active, serving, others []protectionRow
	for _, name := range slices.Compact(listed) {
		row := protectionRow{Name: name, State: "deleted", Terms: terms[name], Served: served[name]}
		j, exists := s.Jobs[name]
		if exists {
			row.State = j.Shown()
			row.Approval = new(approvalOf(s, j, now))
		}
		switch {
		case exists && !j.Ended():
			active = append(active, row)
		case row.Served != nil:
			serving = append(serving, row)
		default:
			others = append(others, row)
		}
	}
	all := slices.Concat(active, serving, others)
	p := pageBy(r, "approved", sectionRows, len(all))
	return pageSlice(p, all), p
}

// servedByJob maps jobs to their newest release that nodes should serve.
func servedByJob(s *state.State) map[string]*state.Release {
	served := map[string]*state.Release{}
	add := func(r state.Release, ok bool) {
		if ok && r.Recalled == 0 {
			served[r.Job] = &r
		}
	}
	for model := range s.Releases {
		newest, ok := s.Newest(model)
		if newest.IsCanary() && newest.Canary.After > 0 {
			add(s.Release(model, newest.Canary.After))
		}
		add(newest, ok)
	}
	return served
}

// openOrders returns one page of the erasure and recall orders that some nodes have not carried
// out. It lists the newest first, because an order that a node has rejected stays in the list
// permanently. Such old orders could otherwise fill the first page. A recall does not wait for
// former members, because an officer can neither reach nor close them.
func openOrders(r *http.Request, s *state.State) (rows []orderRow, p pager) {
	var open audit.Orders
	for _, o := range slices.Backward(s.Orders) {
		awaited := func(node string) bool {
			if o.Order.Action == audit.OrderRecall {
				return !s.Member(node).Revoked
			}
			return o.Answers[node].Outcome != audit.OutcomeUnverified
		}
		if slices.ContainsFunc(o.Outstanding(), awaited) {
			open = append(open, o)
		}
	}
	p = pageBy(r, "orders", taskRows, len(open))
	next := oversight.FollowUpsOf(s.Orders, s.Ledger.Successions)
	for _, one := range pageSlice(p, open) {
		o := oversight.OrderOf(one, func(node string) bool { return s.Member(node).Revoked }, next)
		rows = append(rows, orderRow{o, oversight.JoinFirst(o.Outstanding, maxNamedNodes)})
	}
	return rows, p
}

// orderAdvice returns advice on how to complete the erasure and recall orders shown on the page.
// The page omits erasure orders that nodes confirmed under the rules of an older version of choir.
// If there are any, the advice says how many.
func orderAdvice(s *state.State, shown []orderRow) []advice.Text {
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
		lines = append(lines, oversight.DescribeLegacyErasures(older), oversight.LegacyDoneNote())
	}
	return lines
}

// erasureCaveats returns the limits of all erasures, including those that are no longer open.
func erasureCaveats(s *state.State) []advice.Text {
	var erasures []oversight.Order
	next := oversight.FollowUpsOf(s.Orders, s.Ledger.Successions)
	for _, o := range s.Orders {
		if o.Order.Erases() {
			erasures = append(erasures,
				oversight.OrderOf(o, func(node string) bool { return s.Member(node).Revoked }, next))
		}
	}
	lines := oversight.Caveats(s.Moves, erasures...)
	if len(erasures) > 0 {
		lines = append(lines, advice.New(oversight.LimitsNote))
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
