// Delivery plans a van's round trip with the travel times that a choir node predicts.
//
//	delivery -node URL -start '2024-03-29 16:30'   prints the arrival times
//	delivery -node URL -matrix                     prints the travel times for a routing solver
//	delivery -node URL -compare test.csv           compares with the shortest route
//
// It needs only the standard library. README.md shows how to start the node.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

const timeLayout = "2006-01-02 15:04" // local time, as in the training rows

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "delivery: error:", err)
		os.Exit(1)
	}
}

func run() error {
	url := flag.String("node", "", "the node's prediction `URL`, as shown by choir node status")
	training := flag.String("trips", "train.csv", "CSV `file` of training trips")
	departure := flag.String("start", time.Now().Format(timeLayout), "departure `time`")
	printMatrix := flag.Bool("matrix", false, "print the predicted minutes as JSON")
	heldOut := flag.String("compare", "", "evaluate the routes on this `file` of held-out trips")
	flag.Parse()
	if *url == "" || flag.NArg() > 0 {
		return errors.New("expected -node URL and no arguments; -help lists the flags")
	}
	start, err := time.Parse(timeLayout, *departure)
	if err != nil {
		return fmt.Errorf("read -start: %w", err)
	}
	trips, err := readTrips(*training)
	if err != nil {
		return err
	}
	zones := chooseZones(trips)
	if len(zones) < 2 {
		return fmt.Errorf("%s: no zone has %d trips both to and from the depot", *training, minTrips)
	}
	miles := medianMiles(trips, zones)
	p := planner{zones, miles, func(hour time.Time) (matrix, error) {
		return predictMinutes(*url, zones, miles, hour)
	}}
	switch {
	case *heldOut != "":
		return p.compare(*heldOut)
	case *printMatrix:
		minutes, err := p.minutes(start.Truncate(time.Hour))
		if err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(map[string]any{"zones": zones, "minutes": minutes})
	}
	return p.printRoute(start)
}

func (p planner) printRoute(start time.Time) error {
	route, err := p.plan(start, byTime)
	if err != nil {
		return err
	}
	const clock = "15:04"
	fmt.Println(start.Format(clock), "leave ", p.zones[depot])
	for i, l := range route {
		if i > 0 && !l.hour.Equal(route[i-1].hour) {
			fmt.Println("      planned again for the hour from", l.hour.Format(clock))
		}
		fmt.Println(l.arrival.Format(clock), "arrive", p.zones[l.to])
	}
	return nil
}
