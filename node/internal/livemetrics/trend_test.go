package livemetrics

import (
	"testing"
	"time"
)

func TestTrendOfAProtectedNodeJoinsSmallDays(t *testing.T) {
	today := dayOf(time.Now())
	h := withheldHistory(today, []float64{.8, .6, .7, .9})
	for _, i := range []int{2, 3, 6, 7} {
		h.Periods[i].Shared.Rows = 10
	}
	logged := history{Metric: "auc", Log: logResults{InUse: true}}
	for _, p := range h.Periods {
		logged.Log.Periods = append(logged.Log.Periods, loggedPeriod{Period: p, Finished: p.Day})
	}
	logged.Log.Periods = append(logged.Log.Periods, loggedPeriod{Period: h.Periods[4], Open: 9})
	for _, got := range [][]TrendPoint{h.trend(), logged.trend()} {
		if len(got) != 2 || got[0].Served != .8 ||
			got[1] != (TrendPoint{today.AddDate(0, 0, -2), "AUC", .65, .5, false}) {
			t.Errorf("trend %+v", got)
		}
	}
}
