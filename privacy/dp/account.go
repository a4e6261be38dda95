package dp

import "slices"

// An Account is what the rows of one node have paid. A row belongs to one period, and has paid the
// base and the charges of that day: rows of different days are disjoint, so their prices do not
// add up (McSherry 2009, "Privacy Integrated Queries", Theorem 4).
//
// It computes with integers only. Only Debit changes it; other changes return a new one. The zero
// value has paid nothing.
type Account struct {
	Base  Price    `json:"base,omitzero"`   // paid by the rows of all days, also of future ones
	Daily []Charge `json:"daily,omitempty"` // each price once, in the order of first use
	// First is the most that the first job could cost a row. It fixes the order of Affords.
	First Price `json:"first,omitzero"`
}

// A Charge says how often the rows of each day have paid a price.
type Charge struct {
	Price Price  `json:"price"`
	Times Counts `json:"times"`
}

// Begin notes the most that a job can cost a row over its life, if it is the account's first job.
// Call it before Affords and Pay.
func (a Account) Begin(whole Price) Account {
	if a.First == (Price{}) {
		a.First = whole
	}
	return a
}

// Pay charges a price n times to each day of a window; with the zero Window, to the base. The
// account grows with the number of different prices, so pass a round's price and not a sum.
func (a Account) Pay(w Window, p Price, n int64) Account {
	a = a.Clone()
	a.Debit(w, &p, n)
	return a
}

// Clone returns a copy that shares no memory.
func (a Account) Clone() Account {
	a.Daily = slices.Clone(a.Daily)
	for i := range a.Daily {
		a.Daily[i].Times = a.Daily[i].Times.Clone()
	}
	return a
}

// Debit is Pay in place. It spoils all copies of the account that Clone has not made.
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

// countsOf returns the counts of a price, which it adds if it is new.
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

// Add returns the account of rows that have paid both accounts.
func (a Account) Add(b Account) Account {
	a.Base = a.Base.Add(b.Base)
	return a.merge(b, func(m, n int64) int64 { return m + n })
}

// Max returns the later of two states of one account. For any two, it is at least each of them.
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

// On returns what a row of one day has paid.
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

// Most returns, at each order, the most that the rows of any day have paid.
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

// cost is n times the price at one order, and Infinite if the count has saturated.
func (c *Charge) cost(order int, n int64) int64 {
	if n == MostCount {
		return Infinite
	}
	return times(c.Price[order], n)
}

// changeDays returns the first day of a window, and those on which the spending differs from the
// day before, in ascending order.
func (a *Account) changeDays(w Window) []Day {
	from, _ := w.bounds()
	days := []Day{from}
	for i := range a.Daily {
		days = a.Daily[i].Times.changes(days, w)
	}
	slices.Sort(days)
	return slices.Compact(days)
}

// Affords reports whether each day of a window can pay a further price and keep a limit, which
// comes from Budget. It judges at one order, which follows from the limit and First, so the limit
// holds even if each job is chosen in view of earlier results.
func (a Account) Affords(w Window, p, limit Price) bool {
	f := NewFilter(&limit)
	return f.Admits(&a, w, &p)
}

// Admits is Affords for the filter's limit.
func (f Filter) Admits(a *Account, w Window, p *Price) bool {
	i := f.order(&a.First)
	fits := func(daily int64) bool {
		sum := add(add(a.Base[i], p[i]), daily)
		return bounded(sum) && sum <= f.limit[i]
	}
	var peaks int64 // at least what any day has paid; it mostly settles the question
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

// A Period is a run of days whose rows have all spent the same epsilon.
type Period struct {
	Window
	Epsilon float64
}

// Periods returns the epsilon of the days that have paid more than the base, the base included, in
// ascending order. Each has its best order, as in Price.Epsilon.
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

// Epsilon returns the most that any row has spent. It is a figure for people: only a limit that
// Affords kept holds for jobs that were chosen in view of earlier results.
func (a Account) Epsilon(delta float64) float64 {
	highest := a.Base.Epsilon(delta)
	for _, p := range a.Periods(delta) {
		highest = max(highest, p.Epsilon)
	}
	return highest
}
