package main

import (
	"iter"
	"slices"
	"time"
)

const (
	depot    = 0 // index of the zone where the route starts and ends
	stopTime = 5 * time.Minute
)

// A matrix holds the miles or minutes between zones, indexed by origin and then destination.
type matrix [][]float64

func newMatrix(zones int) matrix {
	m := make(matrix, zones)
	for i := range m {
		m[i] = make([]float64, zones)
	}
	return m
}

// pairs yields every ordered pair of different zones.
func pairs(zones int) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from := range zones {
			for to := range zones {
				if from != to && !yield(from, to) {
					return
				}
			}
		}
	}
}

type planner struct {
	zones   []string
	miles   matrix
	minutes func(hour time.Time) (matrix, error) // predicts trips that start in this hour
}

type leg struct {
	from, to int
	hour     time.Time // the hour in which the leg starts
	arrival  time.Time
}

// An objective is what a route minimises.
type objective int

const (
	byTime objective = iota
	byDistance
)

// plan returns a round trip through all zones. Whenever the van leaves in a new hour, plan predicts
// that hour's travel times and orders the remaining stops again.
func (p planner) plan(start time.Time, goal objective) (route []leg, err error) {
	var remaining []int
	for zone := 1; zone < len(p.zones); zone++ {
		remaining = append(remaining, zone)
	}
	var minutes matrix
	at, now := depot, start
	for i := range p.zones {
		hour := now.Truncate(time.Hour)
		if i == 0 || !hour.Equal(route[i-1].hour) {
			if minutes, err = p.minutes(hour); err != nil {
				return nil, err
			}
			cost := minutes
			if goal == byDistance {
				cost = p.miles
			}
			remaining, _ = bestOrder(cost, at, remaining)
		}
		next := depot
		if len(remaining) > 0 {
			next, remaining = remaining[0], remaining[1:]
		}
		arrival := now.Add(time.Duration(minutes[at][next] * float64(time.Minute)))
		route = append(route, leg{at, next, hour, arrival})
		at, now = next, arrival.Add(stopTime)
	}
	return route, nil
}

// bestOrder enumerates all orders of the stops, and returns the cheapest one with its cost. The
// cost includes the return to the depot.
func bestOrder(cost matrix, from int, stops []int) (best []int, lowest float64) {
	if len(stops) == 0 {
		return nil, cost[from][depot]
	}
	for i, next := range stops {
		order, total := bestOrder(cost, next, slices.Concat(stops[:i], stops[i+1:]))
		total += cost[from][next]
		if best == nil || total < lowest {
			best, lowest = append([]int{next}, order...), total
		}
	}
	return best, lowest
}
