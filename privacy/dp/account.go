package dp

import "slices"

// An Account records the privacy budget that the rows of one node have spent. Each row belongs to
// one day, and its spending is Base plus the charges for that day. The rows of different days are
// disjoint, so by parallel composition their costs do not add up (McSherry 2009, "Privacy
// Integrated Queries", Theorem 4).
//
// Charges and budget checks use only integer arithmetic. Debit modifies an Account in place; all
// other methods leave it unchanged. The zero value is an account with no spending.
type Account struct {
	Base  Price    `json:"base,omitzero"`   // charged to the rows of all days, including future days
	Daily []Charge `json:"daily,omitempty"` // one entry per distinct price, in order of first use
	// First is the maximum total cost per row of the first job that charged this account. It fixes
	// the Rényi order that Affords uses.
	First Price `json:"first,omitzero"`
}

// A Charge records how many times a price was charged to the rows of each day.
type Charge struct {
	Price Price  `json:"price"`
	Times Counts `json:"times"`
}

// Begin returns the account with its First field set to the given price, which is a job's maximum
// lifetime cost per row. It changes nothing if First is already set. Call it before Affords and
// Pay.
func (a Account) Begin(whole Price) Account {
	if a.First == (Price{}) {
		a.First = whole
	}
	return a
}

// Pay returns a copy of the account with the price p charged n times to each day of w. If w is the
// zero Window, it charges Base. The account grows with the number of distinct prices, so pass the
// price of one round rather than a sum.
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

// Debit is like Pay but modifies the account in place. Copies that were not made with Clone become
// invalid.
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

// countsOf returns the per-day counts of a price, adding an entry for the price if it is new.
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

// Add returns the sum of two accounts, for rows that were charged in both.
func (a Account) Add(b Account) Account {
	a.Base = a.Base.Add(b.Base)
	return a.merge(b, func(m, n int64) int64 { return m + n })
}

// Max returns an account whose spending is at least that of both a and b. If they are two states of
// the same account, the result is the later state.
func (a Account) Max(b Account) Account {
	a.Base, b.Base = a.Base.Add(Price{}), b.Base.Add(Price{}) // invalid entries become Infinite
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

// cost returns n times the price at one Rényi order, or Infinite if the count has saturated.
func (c *Charge) cost(order int, n int64) int64 {
	if n == MostCount {
		return Infinite
	}
	return times(c.Price[order], n)
}

// changeDays returns the first day of a window, followed by the days whose spending differs from
// that of the previous day, in ascending order.
func (a *Account) changeDays(w Window) []Day {
	from, _ := w.bounds()
	days := []Day{from}
	for i := range a.Daily {
		days = a.Daily[i].Times.changes(days, w)
	}
	slices.Sort(days)
	return slices.Compact(days)
}

// Affords reports whether every day in the window stays within the limit if it is also charged the
// price p. The limit comes from Budget. Affords checks a single Rényi order, which is determined by
// the limit and the First field. The limit therefore holds even if jobs are chosen adaptively,
// based on earlier results.
func (a Account) Affords(w Window, p, limit Price) bool {
	f := NewFilter(&limit)
	return f.Admits(&a, w, &p)
}

// Admits is like Account.Affords, using the filter's limit.
func (f Filter) Admits(a *Account, w Window, p *Price) bool {
	i := f.order(&a.First)
	fits := func(daily int64) bool {
		sum := add(add(a.Base[i], p[i]), daily)
		return bounded(sum) && sum <= f.limit[i]
	}
	var peaks int64 // upper bound on any day's spending; usually enough to decide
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

// Periods returns the ranges of days that have spent more than Base, in chronological order. Each
// epsilon includes Base, and uses the best Rényi order for its period, as in Price.Epsilon.
func (a Account) Periods(delta float64) (periods []Period) {
	if len(a.Daily) == 0 {
		return nil
	}
	days, convert := a.changeDays(Window{}), converter(delta)
	for i, d := range days {
		w := Window{d, MostCount}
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
