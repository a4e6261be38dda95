package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"time"
)

const (
	days, ordersPerDay   = 120, 100 // January to April 2025
	customers, terminals = 600, 40
	compromisedDays      = 28
)

// generate writes each shop's synthetic payments to the working directory.
func generate(seed uint64) error {
	for i, shop := range []string{"north", "south"} {
		name := "synthetic-" + shop + ".csv"
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		if err := os.WriteFile(name, syntheticPayments(rng), 0o600); err != nil {
			return err
		}
		fmt.Printf("%s: %d synthetic payments\n", name, days*ordersPerDay)
	}
	return nil
}

// syntheticPayments returns a CSV file with two kinds of fraud. A stolen card spends eight times
// its customer's usual amount. Payments at a compromised terminal look normal, so only the
// terminal's earlier chargebacks reveal them. T1 to T8 are each compromised once, and T1 is still
// compromised when the file ends.
func syntheticPayments(rng *rand.Rand) []byte {
	var usualAmount [customers]float64
	for i := range usualAmount {
		usualAmount[i] = 40 * math.Exp(0.5*rng.NormFloat64())
	}
	compromisedFrom := map[int]int{1: days - compromisedDays/2} // first day, by terminal
	for terminal := 2; terminal <= 8; terminal++ {
		compromisedFrom[terminal] = rng.IntN(days - compromisedDays)
	}
	start := time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
	end := start.AddDate(0, 0, days)
	file := []byte("order_id,time,customer,terminal,amount,chargeback\n")
	for i := range days * ordersPerDay {
		day, at := i/ordersPerDay, start.Add(time.Duration(i)*(24*time.Hour/ordersPerDay))
		customer, terminal := rng.IntN(customers), 1+rng.IntN(terminals)
		amount, risk := usualAmount[customer]*math.Exp(0.3*rng.NormFloat64()), 0.002
		if from, ok := compromisedFrom[terminal]; ok && from <= day && day < from+compromisedDays {
			risk = 0.7
		}
		if rng.Float64() < 0.03 {
			amount, risk = 8*amount, 0.9
		}
		outcome := strconv.FormatBool(rng.Float64() < risk)
		if end.Sub(at) <= labelDelay {
			outcome = "" // not known yet
		}
		file = fmt.Appendf(file, "synthetic-%d,%s,C%d,T%d,%.2f,%s\n", i+1, at.Format(time.RFC3339),
			customer+1, terminal, amount, outcome)
	}
	return file
}
