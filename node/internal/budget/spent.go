package budget

import (
	"math"
	"slices"
	"strings"

	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

// Spent is what a node has paid in all private jobs together.
type Spent struct {
	Epsilon float64       `json:"epsilon"`
	Delta   float64       `json:"delta"`
	Jobs    int           `json:"jobs"`
	Policy  policy.Policy `json:"policy"`
	// jobs that Epsilon does not cover: those without protection, as far as the node remembers, and
	// private ones that are not known to protect the policy's user
	Unprotected int `json:"unprotected_jobs"`
	OtherUnit   int `json:"other_unit_jobs"`
	// exact queries that the node has answered, as far as it remembers; Epsilon covers none
	Queries int `json:"queries,omitempty"`
	// Epsilon if pinned peers were honest; 0 unless the owner's consent to shared noise lowered it
	HonestPeers float64 `json:"epsilon_honest_peers,omitempty"`
	// nil without jobs that have a window. With them, Epsilon is that of the day that has spent most
	Days *SpentDays `json:"days,omitempty"`
	// nil unless the node has restored another's rows, or has retired
	Standing *Standing `json:"standing,omitempty"`
}

// SpentDays is what rows have spent, by the day on which they came.
type SpentDays struct {
	Periods []SpentPeriod `json:"periods"`             // oldest first, at least one
	NewRows float64       `json:"epsilon_of_new_rows"` // what the jobs without a window cost
}

// SpentPeriod is what each row has spent whose key first reached the node on one of some UTC days.
type SpentPeriod struct {
	First   string  `json:"first_day"` // such as 2026-12-31
	Last    string  `json:"last_day"`
	Epsilon float64 `json:"epsilon"`
}

// Spent describes the ledger for the owner. It is nil
// without private jobs, unless the policy is about more than masks.
func (l *Ledger) Spent(p policy.Rules) *Spent {
	b := l.current()
	noise := p
	noise.Updates, noise.HideAmong, noise.Colluders, noise.Peers, noise.MaxShare = "", 0, 0, "", 0
	if len(b.Jobs)+len(b.Days.Daily) == 0 && b.Spent == (dp.Price{}) && noise == (policy.Rules{}) {
		return nil
	}
	t := b.totals()
	s := &Spent{Epsilon: min(t.worstCase.Epsilon(p.DeltaOrDefault()), math.MaxFloat32),
		Delta: p.DeltaOrDefault(),
		Jobs:  b.countJobs(), Policy: policy.Policy(p)}
	for _, name := range l.unprotected() {
		if strings.HasPrefix(name, queryPrefix) {
			s.Queries++
		} else {
			s.Unprotected++
		}
	}
	if honest := min(t.honestPeers.Epsilon(p.DeltaOrDefault()), math.MaxFloat32); honest < s.Epsilon {
		s.HonestPeers = honest
	}
	for _, period := range t.worstCase.Periods(p.DeltaOrDefault()) {
		if s.Days == nil {
			s.Days = &SpentDays{NewRows: min(b.Spent.Epsilon(p.DeltaOrDefault()), math.MaxFloat32)}
		}
		s.Days.Periods = append(s.Days.Periods, SpentPeriod{period.From.String(),
			(period.To - 1).String(), min(period.Epsilon, math.MaxFloat32)})
	}
	for _, a := range b.Jobs {
		if p.Protects() && a.User != p.User {
			s.OtherUnit++
		}
	}
	return s
}

// countJobs includes the jobs that only the log knows of.
func (b ledgerState) countJobs() int {
	names := slices.Clone(b.Succession.Entered)
	for key := range b.Jobs {
		name, _, _ := strings.Cut(key, " ") // see AccountKey
		names = append(names, name)
	}
	return len(union(names, nil))
}

// queryPrefix precedes the name of a query among the unprotected jobs. No job's name has a blank.
const queryPrefix = "query "

// unprotected returns the jobs to which the node has sent updates without noise.
func (l *Ledger) unprotected() []string {
	jobs := slices.Clone(l.current().Unprotected)
	if l != nil && l.SentPlain != nil {
		sent, queries := l.SentPlain(), []string(nil)
		if l.AnsweredQueries != nil {
			queries = l.AnsweredQueries()
		}
		for _, job := range sent {
			if slices.Contains(queries, job) {
				job = queryPrefix + job
			}
			if !slices.Contains(jobs, job) {
				jobs = append(jobs, job)
			}
		}
	}
	return jobs
}
