package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	firstHour, lastHour = 8, 18 // a van leaves every hour
	neighbours          = 10    // held-out trips wanted to estimate a leg's duration
	resamples           = 1000
)

// compare plans routes by time and by distance for each day of the held-out trips, and prints how
// long they take according to those trips. No held-out trip influences a route.
func (p planner) compare(path string) error {
	trips, err := readTrips(path)
	if err != nil {
		return err
	}
	starts, different := departures(trips), 0
	var fastest, shortest []leg
	for _, start := range starts {
		a, err := p.plan(start, byTime)
		if err != nil {
			return err
		}
		b, err := p.plan(start, byDistance)
		if err != nil {
			return err
		}
		if !slices.Equal(a, b) {
			different++
		}
		fastest, shortest = append(fastest, a...), append(shortest, b...)
	}
	all, sparse := slices.Concat(fastest, shortest), 0
	for _, l := range all {
		switch n := len(trips[pair{p.zones[l.from], p.zones[l.to]}]); {
		case n == 0:
			return fmt.Errorf("%s has no trip from %s to %s", path, p.zones[l.from], p.zones[l.to])
		case n < neighbours:
			sparse++
		}
	}
	// Routes share held-out trips, so the bootstrap resamples the trips and not the routes.
	rng, n := rand.New(rand.NewPCG(1, 0)), float64(len(starts))
	savings := make([]float64, resamples)
	for i := range savings {
		sample := p.resample(trips, rng)
		savings[i] = (p.drivingMinutes(shortest, sample) - p.drivingMinutes(fastest, sample)) / n
	}
	slices.Sort(savings)
	a, b := p.drivingMinutes(fastest, trips)/n, p.drivingMinutes(shortest, trips)/n
	fmt.Printf("%d departures, %d with different routes\n", len(starts), different)
	fmt.Printf("by predicted time  %.1f minutes of driving\n", a)
	fmt.Printf("by distance        %.1f minutes of driving\n", b)
	fmt.Printf("saving             %.1f minutes, 95 %% confidence interval %.1f to %.1f\n",
		b-a, savings[resamples/40], savings[resamples-1-resamples/40])
	fmt.Printf("%d of %d legs have fewer than %d held-out trips\n", sparse, len(all), neighbours)
	return nil
}

func departures(trips map[pair][]trip) (starts []time.Time) {
	days := map[time.Time]bool{}
	for _, list := range trips {
		for _, t := range list {
			days[t.start.Truncate(24*time.Hour)] = true
		}
	}
	for _, day := range slices.SortedFunc(maps.Keys(days), time.Time.Compare) {
		for hour := firstHour; hour <= lastHour; hour++ {
			starts = append(starts, day.Add(time.Duration(hour)*time.Hour))
		}
	}
	return starts
}

// resample draws each pair's trips with replacement.
func (p planner) resample(trips map[pair][]trip, rng *rand.Rand) map[pair][]trip {
	sample := map[pair][]trip{}
	for from, to := range pairs(len(p.zones)) {
		key := pair{p.zones[from], p.zones[to]}
		for range trips[key] {
			sample[key] = append(sample[key], trips[key][rng.IntN(len(trips[key]))])
		}
	}
	return sample
}

// drivingMinutes returns the total duration of the legs according to the trips.
func (p planner) drivingMinutes(legs []leg, trips map[pair][]trip) (total float64) {
	cache := map[[3]int]float64{}
	for _, l := range legs {
		key := [3]int{l.from, l.to, l.hour.Hour()}
		if _, ok := cache[key]; !ok {
			cache[key] = meanAround(trips[pair{p.zones[l.from], p.zones[l.to]}], l.hour.Hour())
		}
		total += cache[key]
	}
	return total
}

// meanAround returns the mean duration of the trips in an hour of the day. It widens the window in
// both directions until it has enough trips, or all of them.
func meanAround(trips []trip, hour int) float64 {
	var sums, counts [13]float64 // by distance in hours
	for _, t := range trips {
		later := (t.start.Hour() - hour + 24) % 24
		distance := min(later, 24-later)
		sums[distance] += t.minutes
		counts[distance]++
	}
	var sum, count float64
	for i := 0; i < len(sums) && count < neighbours; i++ {
		sum, count = sum+sums[i], count+counts[i]
	}
	return sum / count
}
