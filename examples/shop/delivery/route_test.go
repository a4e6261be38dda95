package main

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func at(hour, minute int) time.Time { return time.Date(2024, 3, 29, hour, minute, 0, 0, time.UTC) }

// Going to the nearest stop first costs 1 + 1 + 9. The other order costs 2 + 3 + 1.
func TestBestOrderCountsTheReturn(t *testing.T) {
	order, cost := bestOrder(matrix{{0, 1, 2}, {1, 0, 1}, {9, 3, 0}}, depot, []int{1, 2})
	if !slices.Equal(order, []int{2, 1}) || cost != 6 {
		t.Errorf("order %v costs %v, want [2 1] and 6", order, cost)
	}
}

// From 17:00, the road from zone 1 to zone 2 takes 40 minutes instead of 1.
func TestPlanChangesWithTheHour(t *testing.T) {
	roads := func(jam float64) matrix {
		return matrix{{0, 1, 9, 9}, {9, 0, jam, 2}, {2, 9, 0, 1}, {1, 9, 2, 0}}
	}
	p := planner{make([]string, 4), roads(1), func(hour time.Time) (matrix, error) {
		return map[int]matrix{16: roads(1), 17: roads(40)}[hour.Hour()], nil
	}}
	for _, c := range []struct {
		start time.Time
		goal  objective
		want  string
	}{
		{at(16, 0), byTime, "1 16:01, 2 16:07, 3 16:13, 0 16:19, "},
		{at(16, 55), byTime, "1 16:56, 3 17:03, 2 17:10, 0 17:17, "},
		{at(16, 55), byDistance, "1 16:56, 2 17:41, 3 17:47, 0 17:53, "},
	} {
		route, err := p.plan(c.start, c.goal)
		got := ""
		for _, l := range route {
			got += fmt.Sprintf("%d %s, ", l.to, l.arrival.Format("15:04"))
		}
		if err != nil || got != c.want {
			t.Errorf("route %q, %v; want %q", got, err, c.want)
		}
	}
}

func TestZonesNeedTripsInBothDirections(t *testing.T) {
	trips := map[pair][]trip{}
	for p, n := range map[pair]int{{"b", "a"}: 5, {"a", "b"}: 6, {"b", "c"}: 50, {"c", "b"}: 4} {
		for i := range n {
			trips[p] = append(trips[p], trip{miles: float64(i * i)})
		}
	}
	zones := chooseZones(trips)
	if got := fmt.Sprint(zones, medianMiles(trips, zones)); got != "[b a] [[0 4] [6.5 0]]" {
		t.Errorf("zones and median miles: %s", got)
	}
}

func TestMeanAroundWidensItsWindow(t *testing.T) {
	trips := slices.Repeat([]trip{{start: at(23, 0), minutes: 2}, {start: at(0, 0), minutes: 4},
		{start: at(9, 0), minutes: 30}}, neighbours/2)
	if near, all := meanAround(trips, 0), meanAround(trips[:3], 0); near != 3 || all != 12 {
		t.Errorf("means %v and %v, want 3 and 12", near, all)
	}
}
