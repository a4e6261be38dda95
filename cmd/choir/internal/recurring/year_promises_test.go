package recurring

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
)

func atShops(t trip) bool { return t.node < shops }

// wantRMSE checks that the RMSE of the served predictions for the selected trips is within limit on
// each weekday in [from, to).
func (y *year) wantRMSE(t *testing.T, from, to int, of func(trip) bool, limit float64) {
	t.Helper()
	for day := from; day < min(to, len(y.days)); day++ {
		trips := y.trips(day, day+1, of)
		if got := rmseOf(trips); !isWeekend(day) && !(got <= limit) {
			slices.SortFunc(trips, func(a, b trip) int { return cmp.Compare(b.loss, a.loss) })
			t.Errorf("day %d: the served RMSE is %.2f, want at most %v; the worst trips: %+v", day, got,
				limit, trips[:min(3, len(trips))])
		}
	}
}

func (y *year) splitsFeedback(t *testing.T) {
	const lastFriday = feedbackTo - 3
	rows := len(y.trips(feedbackFrom+1, lastFriday+1, func(t trip) bool { return t.node == 0 }))
	more := y.days[lastFriday].validation[0] - y.days[feedbackFrom].validation[0]
	if more < rows/20 || more > rows/4 {
		t.Errorf("%d of %d outcomes became validation rows, want the share of imports", more, rows)
	}
}

// The new model would lose a comparison on all validation rows, because most of them have the old
// prices.
func (y *year) judgesOnNewest(t *testing.T) {
	d, all := y.days[newPrices+7], 0
	for _, n := range d.validation {
		all += n
	}
	if d.reported.rows > float64(all)/3 || d.reported.rmse > 3 {
		t.Errorf("a week after the change, the release reports RMSE %.2f on %.0f of %d validation rows",
			d.reported.rmse, d.reported.rows, all)
	}
}

// The old prices are off by 7, and a model trained on all rows would be off by as much for weeks.
// Two days provide enough new rows, and two runs follow.
func (y *year) forgets(t *testing.T) {
	y.wantRMSE(t, newPrices+3, newPrices+14, atShops, 3)
	y.wantRMSE(t, newPrices+14, longTrips, atShops, 1.6)
}

func (y *year) keepsAllRows(t *testing.T) {
	if y.days[newPrices].reported.windowed {
		t.Error("the job has forgotten rows before anything changed")
	}
	days, trials := 0, 0
	for day, d := range y.days {
		if y.isSteady(day) {
			days, trials = days+1, trials+d.night.Trials
		}
	}
	t.Logf("%d trials on %d steady days", trials, days)
	if trials > days/10 {
		t.Error("want at most one in ten days")
	}
}

// With the initial quantiles, all trips over 10 km get the same prediction, which is off by 13. A
// kiosk gets less than one validation row per day, so its own check may reject the improved release
// for one more day.
func (y *year) renews(t *testing.T) {
	y.wantRMSE(t, longTrips+3, longTrips+4, func(t trip) bool { return t.km > 10 && atShops(t) }, 4)
	y.wantRMSE(t, longTrips+4, buses, func(t trip) bool { return t.km > 10 }, 4)
}

// leftOut returns the number of vehicle values that the status on a given day reports as skipped.
func (y *year) leftOut(day int) (n int) {
	for _, c := range y.days[day].night.Status.GetReview().GetColumns() {
		if c.Name == "vehicle" {
			n += int(c.LeftOutValues + c.LeftOutRows)
		}
	}
	return n
}

func (y *year) countsBuses(t *testing.T) {
	want := len(y.trips(buses, buses+5, isNew))
	if got := y.leftOut(buses + 4); got < want*3/4 || got > want { // held-out rows may not be counted
		t.Errorf("the status counts %d values of vehicle as left out, and there were %d", got, want)
	}
	if got := y.leftOut(buses - 3); got > 0 {
		t.Errorf("%d values are left out before the first bus", got)
	}
}

func (y *year) takesBuses(t *testing.T) {
	if got := y.leftOut(busesInJob + 1); got > 0 {
		t.Errorf("%d values are left out after the update", got)
	}
	// The same prediction for both new vehicles would be off by 20.
	y.wantRMSE(t, busesInJob+7, cents, isNew, 5)
}

func (y *year) needsFairShare(t *testing.T) {
	for day, d := range y.days {
		if isWeekend(day) && d.night.Release > 0 {
			t.Errorf("day %d: the kiosks alone made release %d", day, d.night.Release)
		}
	}
}

// A model that shifts towards the fares in cents has a lower error summed over all rows. It must
// not be released if it is worse for most nodes, or for both other shops, which have most of the
// rows. It is not enough that those nodes would reject it.
func (y *year) outvotes(t *testing.T) {
	end := max(y.corrected, cents+2)
	for day := cents; day < end; day++ {
		n := y.days[day].night
		both := slices.Contains(n.Refused, yearNodes[0]) && slices.Contains(n.Refused, yearNodes[1])
		if n.Release > 0 && (both || 2*len(n.Refused) > len(yearNodes)) {
			t.Errorf("day %d: release %d was made, and %v refuse it", day, n.Release, n.Refused)
		}
	}
	y.wantRMSE(t, cents, end+1, func(t trip) bool { return t.node < centsShop }, 3)
}

// A model trained on the sale prices is better for most nodes, but is off by 4 at the expensive
// shop.
func (y *year) sparesDearShop(t *testing.T) {
	y.wantRMSE(t, sale, sale+5, func(t trip) bool { return t.node == dearShop }, 2.5)
}

func (y *year) namesCents(t *testing.T) {
	if y.named == 0 || y.named > cents+1 {
		t.Fatalf("the shop has cents from day %d, and is named on day %d", cents, y.named)
	}
	for day, d := range y.days {
		odd := oddNodes(d.night)
		switch want := []string{yearNodes[centsShop] + ":fare"}; {
		case day >= y.named && day < y.corrected && !slices.Equal(odd, want):
			t.Errorf("day %d: %v are named, want %v", day, odd, want)
		case y.isSteady(day) && len(odd) > 0:
			t.Errorf("day %d is steady, and %v are named", day, odd)
		}
	}
	y.wantRMSE(t, y.corrected+1, sale, atShops, 3)
}

func (y *year) retries(t *testing.T) {
	failed, next := y.days[badLine].night, y.days[badLine+1].night
	if !failed.Failed || !strings.Contains(failed.Reason, "fail") {
		t.Errorf("after the bad line the job has %d failed runs, and says %q",
			failed.Status.FailedRuns, failed.Reason)
	}
	if next.Rounds == 0 || next.Failed {
		t.Errorf("the next night has %d rounds, and the job says %q", next.Rounds, next.Reason)
	}
}

// The noise and the kiosks' discount give an RMSE of 1.25, while the label's range is 20,000.
func (y *year) keepsPrecision(t *testing.T) {
	served := rmseOf(y.trips(firstDays, newPrices, func(trip) bool { return true }))
	if got := y.days[newPrices].reported.rmse; math.Abs(got/served-1) > .15 {
		t.Errorf("the release reports RMSE %.3f, and seven weeks of answers have %.3f", got, served)
	}
}

// isSteady reports whether a day is a weekday at least two weeks after the last change.
func (y *year) isSteady(day int) bool {
	for _, change := range [][2]int{{newPrices, newPrices}, {longTrips, longTrips},
		{buses, busesInJob}, {cents, max(y.corrected, cents)}, {sale, sale}} {
		if day >= change[0] && day < change[1]+14 {
			return false
		}
	}
	return day >= firstDays && !isWeekend(day)
}

// The reported and the served metric are both means over rows, so the test uses the standard error
// of their difference.
func (y *year) reportsWhatItServes(t *testing.T) {
	var off []int
	steady := 0
	for day, d := range y.days {
		if !y.isSteady(day) {
			continue
		}
		steady++
		n, mean, squares := float64(len(d.trips)), math.Pow(rmseOf(d.trips), 2), 0.
		for _, t := range d.trips {
			squares += (t.loss - mean) * (t.loss - mean)
		}
		standardError := math.Sqrt(squares / (n - 1) * (1/n + 1/d.reported.rows))
		if !(math.Abs(mean-d.reported.rmse*d.reported.rmse) <= 2*standardError) {
			off = append(off, day)
		}
	}
	t.Logf("within two standard errors on %d of %d steady days", steady-len(off), steady)
	if 10*len(off) > steady {
		t.Errorf("want nine days of ten; the others are %v", off)
	}
}
