package oversight

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/privacy/dp"
)

// UnitNote says what a node's epsilon is about.
const UnitNote = "A row's period is the UTC day on which its key first reached the node. A figure " +
	"holds for one row of that day at one node, over all private jobs; if all of them name a user, " +
	"for one customer's rows of that day. A job without a window counts for the rows of all days, " +
	"future ones too. A customer who returns on another day pays again in each job with a window, " +
	"and so does one who buys at another node: the cap does not bound that customer's total."

// Period is the epsilon that the rows of some days have spent.
type Period struct {
	FirstDay string  `json:"first_day"`
	LastDay  string  `json:"last_day"`
	Epsilon  float64 `json:"epsilon"`
	Merged   bool    `json:"-"` // some of its days may have spent less
}

// Periods gives periods their dates.
func Periods(all []dp.Period) []Period {
	periods := make([]Period, len(all))
	for i, p := range all {
		periods[i] = Period{FirstDay: p.From.String(), LastDay: (p.To - 1).String(), Epsilon: p.Epsilon}
	}
	return periods
}

// MergePeriods joins neighbours until at most n periods remain, n > 0. Each has the most that one
// of its days has spent, so it never understates.
func MergePeriods(all []Period, n int) (merged []Period) {
	if len(all) <= n {
		return all
	}
	for run := range slices.Chunk(all, (len(all)+n-1)/n) {
		p := Period{FirstDay: run[0].FirstDay, LastDay: run[len(run)-1].LastDay, Merged: len(run) > 1}
		for _, one := range run {
			p.Epsilon = max(p.Epsilon, one.Epsilon)
		}
		merged = append(merged, p)
	}
	return merged
}

// Days words the period's days.
func (p Period) Days() string {
	if p.FirstDay == p.LastDay {
		return p.FirstDay
	}
	return p.FirstDay + " to " + p.LastDay
}

// Spent words the period's epsilon.
func (p Period) Spent() string {
	if p.Merged {
		return "up to " + FormatEpsilon(p.Epsilon)
	}
	return FormatEpsilon(p.Epsilon)
}

// FormatEpsilon formats an epsilon, rounded up.
func FormatEpsilon(epsilon float64) string {
	return fmt.Sprintf("%.3f", math.Ceil(epsilon*1e3)/1e3)
}

// JoinFirst lists the first n items, and counts the rest.
func JoinFirst[T any](all []T, n int) string {
	var texts []string
	for _, item := range all[:min(n, len(all))] {
		texts = append(texts, fmt.Sprint(item))
	}
	text := strings.Join(texts, ", ")
	if len(all) > n {
		text += fmt.Sprintf(" and %d more", len(all)-n)
	}
	return text
}
