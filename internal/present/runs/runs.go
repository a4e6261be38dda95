// Package runs presents a job's runs, as the rows and the chart that commands and the console show.
package runs

import (
	"fmt"
	"math"
	"strings"
	"time"

	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/timing"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// All requests every stored run.
const All = math.MaxUint32

// Run is one run, and its JSON form. See choirv1.RunStatus for the fields.
type Run struct {
	Number     uint64        `json:"run"`
	Time       time.Time     `json:"time,omitzero"`
	Trial      bool          `json:"trial,omitempty"`
	FirstRound *uint64       `json:"first_round,omitempty"`
	LastRound  *uint64       `json:"last_round,omitempty"`
	Trained    uint32        `json:"trained_rounds,omitempty"`
	Planned    uint64        `json:"planned_rounds,omitempty"`
	Parties    uint32        `json:"parties,omitempty"`
	Usage      *timing.Usage `json:"usage,omitempty"`
	Outcome    string        `json:"outcome"`
	Reason     string        `json:"reason,omitempty"`
	Release    uint64        `json:"release,omitempty"`
	Recalled   bool          `json:"release_recalled,omitempty"`
	// Result is nil if the model was not evaluated. It is always on validation rows, because no other
	// source exists for every run.
	Result *metricfmt.Headline `json:"result,omitempty"`

	code reasons.Code // of Reason
}

// Of converts runs, and keeps their order.
func Of(statuses []*choirv1.RunStatus) (all []Run) {
	for _, m := range statuses {
		r := Run{Number: m.Number, Trial: m.Trial, Trained: m.Trained, Planned: m.Planned,
			Parties: m.Parties, Usage: timing.UsageOf(m.Usage), Outcome: m.Outcome, Release: m.Release,
			Recalled: m.Recalled}
		if m.TimeMs > 0 {
			r.Time = time.UnixMilli(m.TimeMs).UTC()
		}
		if m.ToAttempt > m.FromAttempt {
			r.FirstRound, r.LastRound = &m.FirstRound, &m.LastRound
		}
		if why := withoutOutcome(reasonpb.Of(m)); why != nil {
			r.Reason, r.code = why.Cause(), why.Code
		}
		switch m.Outcome {
		case "lost":
			r.Outcome = "not_better"
		case "updated":
			r.Outcome, r.Reason = "stopped", "a job update replaced the run"
		}
		h := metricfmt.StandingOfModel(&choirv1.ModelOverview{Standing: m.Standing,
			Promised: metricfmt.Of(m.Evaluation).First()}).Headline
		if h.Value != nil {
			r.Result = h
		}
		all = append(all, r)
	}
	return all
}

// withoutOutcome removes an introduction such as "the run failed".
func withoutOutcome(why *reasons.Reason) *reasons.Reason {
	wraps := why.Is(reasons.NotReleased) || why.Is(reasons.RunFailed) || why.Is(reasons.RunsFailed)
	if wraps && len(why.Args) > 0 {
		return why.Args[len(why.Args)-1]
	}
	return why
}

// Cells holds the texts of a run's row. An empty text means unknown or none.
type Cells struct {
	Time, Duration, Rounds, Parties, Metric, Baseline, Outcome, Release, Reason string
	// Caveat says why Metric is unreliable.
	Caveat string
}

// Cells formats the run for a table. The time is in UTC.
func (r Run) Cells() Cells {
	c := Cells{Rounds: positive(r.Trained), Parties: positive(r.Parties), Release: positive(r.Release),
		Outcome: strings.ReplaceAll(r.Outcome, "_", " "), Reason: r.briefReason()}
	_, c.Duration, _, _ = r.Usage.Cells()
	if !r.Time.IsZero() {
		c.Time = r.Time.Format("2006-01-02 15:04")
	}
	if r.Planned > 0 {
		c.Rounds = fmt.Sprintf("%d of %d", r.Trained, r.Planned)
	}
	if r.Result != nil {
		c.Metric, c.Baseline, _ = r.Result.Cells()
		if r.Result.LacksRows() {
			c.Caveat = "too few rows"
		}
	}
	return c
}

// maxBriefReason is the number of characters of a reason that a table shows.
const maxBriefReason = 80

// briefReason omits advice, which goes out of date, and the pooled metrics of a comparison, which
// differ from the metric within nodes in the same row.
func (r Run) briefReason() string {
	switch {
	case r.Recalled:
		return "recalled later"
	case r.code == reasons.NotBetter, r.code == reasons.DiffersFromServed:
		return "does not beat the served model"
	case r.code == reasons.LossNotLower, r.code == reasons.GainTooSmall:
		return "loss is not clearly below the served model's"
	case r.code == reasons.TooFewBackers:
		return "too few nodes evaluated the model"
	case r.code == reasons.MetricDegraded:
		return "clearly worse than the served model"
	case r.code == reasons.WorseForNodes:
		return "clearly worse for most nodes"
	case r.code == reasons.WorseForRows:
		return "clearly worse for the nodes with most rows"
	}
	return format.Shorten(r.Reason, maxBriefReason)
}

// Tone returns the CSS class that colours the outcome; see package theme.
func (r Run) Tone() string {
	if r.Outcome == "held" || r.Outcome == "overtaken" {
		return "warning"
	}
	return r.Outcome
}

func positive[N uint32 | uint64](n N) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}
