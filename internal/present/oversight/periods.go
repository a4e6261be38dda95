package oversight

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/privacy/dp"
)

// UnitNote explains to readers which data a node's epsilon applies to.
const UnitNote = "A row's period is the UTC day on which its key first reached the node. Each " +
	"epsilon is the total over all private jobs, and applies to one row of that day on one node. If " +
	"all these jobs name a user column, the epsilon applies to one customer's rows of that day. A " +
	"job without a window spends budget for all days, including future days. If a customer returns " +
	"on another day, each job with a window spends budget on that customer again. Budget is also " +
	"spent again if the customer buys at another node. The cap therefore does not bound such a " +
	"customer's total privacy loss."

// Period holds the privacy loss (epsilon) of the rows that arrived in a range of days.
type Period struct {
	FirstDay string  `json:"first_day"`
	LastDay  string  `json:"last_day"`
	Epsilon  float64 `json:"epsilon"`
	// Merged is true if several periods were combined for display. Epsilon is then the largest of
	// their epsilons.
	Merged bool `json:"-"`
}

// Periods converts the accountant's periods to Periods with formatted dates.
func Periods(all []dp.Period) []Period {
	periods := make([]Period, len(all))
	for i, p := range all {
		periods[i] = Period{FirstDay: p.From.String(), LastDay: (p.To - 1).String(), Epsilon: p.Epsilon}
	}
	return periods
}

// MergePeriods merges adjacent periods until at most n remain; n must be positive. A merged period
// has the maximum epsilon of its parts, so it never understates the spending.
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

// Days formats the period's date or date range.
func (p Period) Days() string {
	if p.FirstDay == p.LastDay {
		return p.FirstDay
	}
	return p.FirstDay + " to " + p.LastDay
}

// Spent formats the period's epsilon. If p was merged from several periods, the text starts with
// "up to".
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

// JoinFirst joins the first n items with commas, and appends the number of remaining items.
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
