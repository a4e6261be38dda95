package main

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxZones = 8 // the depot and 7 stops have 5,040 orders
	minTrips = 5 // per pair and direction, so that one detour cannot set the median
)

type pair struct{ from, to string }

type trip struct {
	start          time.Time
	miles, minutes float64
}

func readTrips(path string) (map[pair][]trip, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	records, err := csv.NewReader(file).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	const header = "pickup,dropoff,start,miles,minutes"
	if len(records) < 2 || !slices.Equal(records[0], strings.Split(header, ",")) {
		return nil, fmt.Errorf("read %s: expected trips under the header %s", path, header)
	}
	trips := map[pair][]trip{}
	for i, r := range records[1:] {
		start, startErr := time.Parse(timeLayout, r[2])
		miles, milesErr := strconv.ParseFloat(r[3], 64)
		minutes, minutesErr := strconv.ParseFloat(r[4], 64)
		if err := cmp.Or(startErr, milesErr, minutesErr); err != nil {
			return nil, fmt.Errorf("read %s, line %d: %w", path, i+2, err)
		}
		p := pair{r[0], r[1]}
		trips[p] = append(trips[p], trip{start, miles, minutes})
	}
	return trips, nil
}

// chooseZones takes the zone with the most pickups as the depot. It then keeps adding the zone
// whose least travelled connection to or from a chosen zone has the most trips. Ties go to the
// first name in alphabetical order.
func chooseZones(trips map[pair][]trip) (zones []string) {
	pickups := map[string]int{}
	for p, list := range trips {
		pickups[p.from] += len(list)
	}
	support := func(zone string) int {
		n := pickups[zone]
		for _, chosen := range zones {
			n = min(n, len(trips[pair{zone, chosen}]), len(trips[pair{chosen, zone}]))
		}
		return n
	}
	for len(zones) < maxZones && len(pickups) > 0 {
		best := slices.MaxFunc(slices.Sorted(maps.Keys(pickups)), func(a, b string) int {
			return support(a) - support(b)
		})
		if support(best) < minTrips {
			break
		}
		zones = append(zones, best)
		delete(pickups, best)
	}
	return zones
}

func medianMiles(trips map[pair][]trip, zones []string) matrix {
	medians := newMatrix(len(zones))
	for from, to := range pairs(len(zones)) {
		var miles []float64
		for _, t := range trips[pair{zones[from], zones[to]}] {
			miles = append(miles, t.miles)
		}
		slices.Sort(miles)
		medians[from][to] = (miles[(len(miles)-1)/2] + miles[len(miles)/2]) / 2
	}
	return medians
}
