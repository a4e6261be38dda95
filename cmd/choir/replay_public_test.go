package main

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A default recurring job tracks two public data sets and a synthetic one whose rule changes. Trees
// must reach a target close to that of pooled boosted trees that try four windows in each period.
// The network must come within 5 % of the target. Each replay takes minutes.
func TestReplayReachesItsGoals(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	for _, c := range []struct {
		name, from string
		rows       func(t *testing.T, dir string) [][]string
		goal       float64
	}{
		{"loans", "1996", loansByYear, .480},
		{"taxi", "1", taxiByTwoDays, 4.20},
		{"switch", "4", switchingRule, .565},
	} {
		for model, slack := range map[string]float64{"trees": 1, "network": 1.05} {
			t.Run(c.name+"/"+model, func(t *testing.T) {
				var rows bytes.Buffer
				file := filepath.Join(t.TempDir(), c.name+".csv")
				err := csv.NewWriter(&rows).WriteAll(c.rows(t, dir))
				if err = cmp.Or(err, os.WriteFile(file, rows.Bytes(), 0o600)); err != nil {
					t.Fatal(err)
				}
				out, errs, code := choir(t, "simulate", "replay", file, "--label", "label", "--time",
					"period", "--from", c.from, "--model", model, "--out", t.TempDir(), "-o", "json")
				var r struct {
					Metric               string
					Served, Trivial      map[string]float64
					First                map[string]float64 `json:"first_model"`
					Runs, Trials, Rounds int
				}
				if err := json.Unmarshal([]byte(out), &r); err != nil || code != 0 {
					t.Fatalf("exit code %d, %v: %s", code, err, errs)
				}
				t.Logf("%s %.4f served, %.4f first model, %.4f trivial; %d runs, %d trials, %d rounds",
					r.Metric, r.Served[r.Metric], r.First[r.Metric], r.Trivial[r.Metric], r.Runs, r.Trials,
					r.Rounds)
				if got := r.Served[r.Metric]; !(got > 0 && got <= c.goal*slack) {
					t.Errorf("want at most %.4f", c.goal*slack)
				}
			})
		}
	}
}

// loansByYear returns the loans in random order within each year, with the sector of their
// industry.
func loansByYear(t *testing.T, dir string) [][]string {
	const lender, industry, year, defaulted = 0, 2, 3, 14
	rows := readPublic(t, filepath.Join(dir, "sba-loans/loans.csv.gz"))
	loans := rows[1:]
	rand.New(rand.NewPCG(0, 0)).Shuffle(len(loans),
		func(i, j int) { loans[i], loans[j] = loans[j], loans[i] })
	for _, loan := range loans {
		loan[industry] = strconv.Itoa(wholeNumber(t, loan[industry]) / 10_000)
	}
	rows[0][industry], rows[0][year], rows[0][defaulted] = "sector", "period", "label"
	for i := range rows {
		rows[i] = slices.Delete(rows[i], lender, lender+1)
	}
	return rows
}

// taxiByTwoDays returns taxi trips with their duration in minutes as the label.
func taxiByTwoDays(t *testing.T, dir string) [][]string {
	rows := [][]string{{"zone", "dropoff", "miles", "hour", "weekday", "label", "period"}}
	for _, trip := range readPublic(t, filepath.Join(dir, "green-taxi/trips.csv.gz"))[1:] {
		minute := wholeNumber(t, trip[2])
		day := minute / (24 * 60)
		rows = append(rows, []string{trip[0], trip[1], trip[3], fmt.Sprint(minute / 60 % 24),
			fmt.Sprint(day % 7), fmt.Sprint(float64(wholeNumber(t, trip[4])) / 60), fmt.Sprint(day / 2)})
	}
	return rows
}

// switchingRule returns orders whose returns shift from invoice to wallet payments in period 12 of
// 20.
func switchingRule(*testing.T, string) [][]string {
	rng, rows := rand.New(rand.NewPCG(0, 0)), [][]string{{"amount", "paid", "label", "period"}}
	for i := range 20 * 600 {
		period, amount, paid := i/600, 5+195*rng.Float64(), rng.IntN(3)
		chance := .05 + amount/1000
		if paid == 1+period/12 {
			chance += .5
		}
		rows = append(rows, []string{fmt.Sprint(amount), fmt.Sprint(paid),
			fmt.Sprint(rng.Float64() < chance), fmt.Sprint(period)})
	}
	return rows
}

func wholeNumber(t *testing.T, text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
