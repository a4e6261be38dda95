package dp

import "slices"

// An Account records the privacy budget that the rows of one node have spent. Each row belongs to
// one day. A row's total cost is the sum of two parts: the cost in `Base`, which applies to all
// days, and the charges for the row's own day. Different days have disjoint rows, so their costs do
// not add up (parallel composition; McSherry 2009, "Privacy Integrated Queries", Theorem 4).
//
// Charges and budget checks use only integer arithmetic. Only the Debit method modifies an Account
// in place. The zero value is an account with no spending.
type Account struct {
	// Base is the privacy cost that applies to every row, including the rows of future days.
	Base Price `json:"base,omitzero"`
	// Daily holds the privacy costs that apply only to the rows of certain days. It has one element
	// for each distinct price, in order of first use.
	Daily []Charge `json:"daily,omitempty"`
	// First is a per-row privacy cost: the maximum total cost of the first job that charged this
	// account. The Affords method uses it to choose the Rényi order for all budget checks.
	First Price `json:"first,omitzero"`
}

// A Charge records, for each day, how many times one privacy cost (Price) was charged to that day's
// rows.
type Charge struct {
	Price Price  `json:"price"`
	Times Counts `json:"times"`
}

// Begin returns a copy of the account that is ready for a job. Call it before the Affords and Pay
// methods. The argument is the maximum privacy cost that the job can charge to a row over its
// lifetime. If this is the account's first job, Begin stores that cost in Account.First. Otherwise
// it changes nothing.
func (a Account) Begin(whole Price) Account {
	if a.First == (Price{}) {
		a.First = whole
	}
	return a
}

// Pay returns a copy of the account in which the privacy cost p is charged n times to each day of
// the window w. The zero Window means all days, and the cost is then added to Account.Base.
//
// The account grows with each distinct value of p. Pass the cost of one round as p and the number
// of rounds as n, rather than a total cost.
func (a Account) Pay(w Window, p Price, n int64) Account {
	a = a.Clone()
	a.Debit(w, &p, n)
	return a
}

// Clone returns a deep copy of the account.
func (a Account) Clone() Account {
	a.Daily = slices.Clone(a.Daily)
	for i := range a.Daily {
		a.Daily[i].Times = a.Daily[i].Times.Clone()
	}
	return a
}

// Debit is like Account.Pay but modifies the account in place. This invalidates any shallow copies
// of the account. Use Account.Clone to make an independent copy.
func (a *Account) Debit(w Window, p *Price, n int64) {
	switch {
	case w.All():
		for i := range p {
			a.Base[i] = add(a.Base[i], times(p[i], n))
		}
	case n != 0 && *p != Price{}:
		a.countsOf(p).Raise(w, n)
	}
}

// countsOf returns the per-day counters for the privacy cost p. Each counter holds the number of
// times that p was charged to a day. If p is new to the account, countsOf first adds it to a.Daily.
func (a *Account) countsOf(p *Price) *Counts {
	i := 0
	for i < len(a.Daily) && a.Daily[i].Price != *p {
		i++
	}
	if i == len(a.Daily) {
		a.Daily = append(a.Daily, Charge{Price: *p})
	}
	return &a.Daily[i].Times
}

// Add returns the sum of two accounts. Use it when both accounts record spending by the same rows.
func (a Account) Add(b Account) Account {
	a.Base = a.Base.Add(b.Base)
	return a.merge(b, func(m, n int64) int64 { return m + n })
}

// Max merges two accounts by taking the larger of each recorded cost or count. If one account is an
// earlier snapshot of the other, the result equals the later one.
func (a Account) Max(b Account) Account {
	// Replace negative costs, which are invalid, with Infinite. Price.Add does this as a side
	// effect, so add a zero Price.
	a.Base, b.Base = a.Base.Add(Price{}), b.Base.Add(Price{})
	for i := range a.Base {
		a.Base[i] = max(a.Base[i], b.Base[i])
	}
	return a.merge(b, func(m, n int64) int64 { return max(m, n) })
}

func (a Account) merge(b Account, by func(m, n int64) int64) Account {
	a.Daily = slices.Clone(a.Daily)
	for _, theirs := range b.Daily {
		c := a.countsOf(&theirs.Price)
		*c = c.merge(theirs.Times, by)
	}
	return a.Begin(b.First)
}

// On returns the total cost charged to each row of day d.
func (a Account) On(d Day) Price {
	sum := a.Base
	for i := range a.Daily {
		n := a.Daily[i].Times.On(d)
		for k := 0; n > 0 && k < Orders; k++ {
			sum[k] = add(sum[k], a.Daily[i].cost(k, n))
		}
	}
	return sum
}

// Most returns, for each Rényi order, the highest total cost charged to any day.
func (a Account) Most() Price {
	highest := a.Base
	if len(a.Daily) == 0 {
		return highest
	}
	for _, d := range a.changeDays(Window{}) {
		for i, units := range a.On(d) {
			highest[i] = max(highest[i], units)
		}
	}
	return highest
}

// cost returns the privacy cost of n charges of c.Price at one Rényi order. It returns Infinite if
// n equals maxCount. The counters saturate at that value, so the true number of charges is
// unknown.
func (c *Charge) cost(order int, n int64) int64 {
	if n == maxCount {
		return Infinite
	}
	return times(c.Price[order], n)
}

// changeDays returns the days in the window w on which the privacy spending differs from that of
// the previous day. It always includes the window's first day. The result is in ascending order.
func (a *Account) changeDays(w Window) []Day {
	from, _ := w.bounds()
	days := []Day{from}
	for i := range a.Daily {
		days = a.Daily[i].Times.changes(days, w)
	}
	slices.Sort(days)
	return slices.Compact(days)
}

// Affords reports whether the privacy cost p can be charged to every day in the window without any
// day exceeding the limit. The limit must come from the Budget function.
//
// Affords always checks the same Rényi order, which is determined by the limit and a.First. Because
// the order is fixed, the limit holds even if later jobs are chosen based on the results of earlier
// jobs.
func (a Account) Affords(w Window, p, limit Price) bool {
	f := NewFilter(&limit)
	return f.Admits(&a, w, &p)
}

// Admits reports whether the privacy cost p can be charged to every day in the window without the
// account exceeding the filter's limit. See Account.Affords.
func (f Filter) Admits(a *Account, w Window, p *Price) bool {
	i := f.order(&a.First)
	fits := func(daily int64) bool {
		sum := add(add(a.Base[i], p[i]), daily)
		return bounded(sum) && sum <= f.limit[i]
	}
	// First compute a quick upper bound on any day's spending. The bound assumes that one day has
	// the highest number of charges for every price. The individual days are checked only if this
	// bound exceeds the limit.
	var peaks int64
	for j := range a.Daily {
		peaks = add(peaks, a.Daily[j].cost(i, a.Daily[j].Times.Most(w)))
	}
	return fits(peaks) || !slices.ContainsFunc(a.changeDays(w), func(d Day) bool {
		var daily int64
		for j := range a.Daily {
			daily = add(daily, a.Daily[j].cost(i, a.Daily[j].Times.On(d)))
		}
		return !fits(daily)
	})
}

// A Period is a range of consecutive days whose rows have all spent the same epsilon.
type Period struct {
	Window
	Epsilon float64
}

// Periods returns the ranges of days that have been charged, in chronological order, with the
// epsilon that their rows have spent. Each epsilon includes a.Base, the cost that applies to all
// days, and is computed as in Price.Epsilon. Days with no other cost than a.Base are omitted.
func (a Account) Periods(delta float64) (periods []Period) {
	if len(a.Daily) == 0 {
		return nil
	}
	days, convert := a.changeDays(Window{}), converter(delta)
	for i, d := range days {
		w := Window{d, maxCount}
		if i+1 < len(days) {
			w.To = days[i+1]
		}
		if p := a.On(d); p != a.Base {
			periods = append(periods, Period{w, convert(&p)})
		}
	}
	return periods
}

// Epsilon returns the highest epsilon that any row has spent. It is for display only: if jobs were
// chosen adaptively, based on earlier results, only a limit enforced with Affords is a valid
// guarantee.
func (a Account) Epsilon(delta float64) float64 {
	highest := a.Base.Epsilon(delta)
	for _, p := range a.Periods(delta) {
		highest = max(highest, p.Epsilon)
	}
	return highest
}
