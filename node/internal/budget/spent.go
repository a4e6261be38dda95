package budget

import (
	"math"
	"slices"
	"strings"

	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

// Spent summarises the privacy budget that a node has spent in all private jobs.
type Spent struct {
	Epsilon float64       `json:"epsilon"`
	Delta   float64       `json:"delta"`
	Jobs    int           `json:"jobs"`
	Policy  policy.Policy `json:"policy"`
	// These two fields count the jobs that the Epsilon field does not cover. `Unprotected` counts
	// the non-private jobs in which the node is known to have participated. `OtherUnit` counts the
	// private jobs that may protect a different privacy unit than the node's policy requires, such
	// as single rows instead of whole users.
	Unprotected int `json:"unprotected_jobs"`
	OtherUnit   int `json:"other_unit_jobs"`
	// Queries is the number of queries to which the node is known to have responded without noise.
	// Epsilon does not cover them.
	Queries int `json:"queries,omitempty"`
	// HonestPeers is the epsilon that holds if the node's pinned peers are honest. It is 0 if the
	// node owner has not agreed to rely on those peers' noise, or if it would be no lower than
	// Epsilon.
	HonestPeers float64 `json:"epsilon_honest_peers,omitempty"`
	// Days breaks down the spent budget by the day on which rows arrived. It is nil unless some job
	// read only a window of recent days. If Days is set, Epsilon is the highest epsilon of any day.
	Days *SpentDays `json:"days,omitempty"`
	// Standing describes how restores and retirement have affected the budget. It is nil unless the
	// node has restored another node's rows or has retired.
	Standing *Standing `json:"standing,omitempty"`
}

// SpentDays breaks down the spent budget by the day on which rows first reached the node.
type SpentDays struct {
	Periods []SpentPeriod `json:"periods"` // oldest first; never empty
	// NewRows is the epsilon that a new row has already spent when it arrives. It comes from jobs
	// that read all rows instead of only those of recent days. The privacy cost of such a job
	// counts against every row, including future ones.
	NewRows float64 `json:"epsilon_of_new_rows"`
}

// SpentPeriod gives the epsilon spent per row, for the rows that first reached the node between two
// UTC days. Importing a row again does not change its day, because the row is recognised by its key
// column.
type SpentPeriod struct {
	First   string  `json:"first_day"` // such as 2026-12-31
	Last    string  `json:"last_day"`
	Epsilon float64 `json:"epsilon"`
}

// Spent summarises the ledger for the node owner. It returns nil if there is nothing to report: the
// node has been in no private job, and its policy is empty or only configures secure aggregation.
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

// countJobs returns the number of private jobs, including jobs known only from the audit log.
func (b ledgerState) countJobs() int {
	names := slices.Clone(b.Succession.Entered)
	for key := range b.Jobs {
		// Each key starts with the job's name and a space; see AccountKey.
		name, _, _ := strings.Cut(key, " ")
		names = append(names, name)
	}
	return len(union(names, nil))
}

// queryPrefix marks the names of queries. The ledger keeps one list of the jobs and queries to
// which the node has responded without noise. A prefixed name never equals a job name, because job
// names contain no spaces.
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
