package schemas

import (
	"math"
	"testing"
	"time"
)

func TestPeriodsFollowTheLocalCalendar(t *testing.T) {
	for _, c := range []struct {
		days              int
		zone, first, last string
	}{
		{1, "Europe/Berlin", "2020-03-29T00:00:00+01:00", "2020-03-29T23:59:59+02:00"},
		{1, "-08:00", "2020-03-29T00:00:00-08:00", "2020-03-29T23:59:59-08:00"},
		{7, "", "2020-03-02T00:00:00Z", "2020-03-08T23:59:59Z"},
		{7, "", "1960-01-04T00:00:00Z", "1960-01-10T23:59:59Z"},
		{30, "+08:00", "2020-02-01T00:00:00+08:00", "2020-02-29T23:59:59+08:00"},
		{90, "", "2020-04-01T00:00:00Z", "2020-06-30T23:59:59Z"},
	} {
		p := Periods{Days: c.days, Zone: c.zone}
		first, _ := time.Parse(time.RFC3339, c.first)
		last, _ := time.Parse(time.RFC3339, c.last)
		// A date has the same period in every zone.
		date := int64(first.Year()*10000 + int(first.Month())*100 + first.Day())
		n, _ := Periods{Days: c.days}.At(float64(date))
		for at, want := range map[int64]int{first.Unix() - 1: n - 1, first.Unix(): n, date: n,
			last.UnixMilli(): n, last.Unix() + 1: n + 1} {
			if got, ok := p.At(float64(at)); !ok || got != want || !p.Start(n).Equal(first) {
				t.Errorf("%v: %d is in period %d, want %d; start %v", c, at, got, want, p.Start(n))
			}
		}
	}
	for _, undated := range []float64{math.NaN(), 0, 1996} {
		if _, ok := (Periods{Days: 1}).At(undated); ok {
			t.Errorf("%v has a period", undated)
		}
	}
}

func TestClustersAreDaysButGroupsAreNot(t *testing.T) {
	s := &Schema{Name: "s", Unit: "row", Label: "y", Columns: []Column{{Name: "at", Kind: Time},
		{Name: "x", Kind: Boolean}, {Name: "y", Kind: Boolean}}}
	for _, s.SplitBy = range []string{"day", "12h", "-1d", "1d"} {
		if err := s.Validate(); (err == nil) != (s.SplitBy == "1d") {
			t.Errorf("splitBy %s: %v", s.SplitBy, err)
		}
	}
	groups, clusters := NewGroupCounter(s), NewClusterCounter(s)
	for _, at := range []float64{20200301, 202003011200, 20200302, math.NaN(), math.NaN()} {
		groups.Add(Row{at, 0, 0})
		clusters.Add(Row{at, 0, 0})
	}
	if groups.Count() != 5 || clusters.Count() != 4 {
		t.Errorf("%d groups and %d clusters", groups.Count(), clusters.Count())
	}
}
