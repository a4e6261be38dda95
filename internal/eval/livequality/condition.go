package livequality

import (
	"math"
	"strings"
	"time"
	"unicode"

	"choir.example/internal/present/advice"
	choirv1 "choir.example/proto/choir/v1"
)

// Limits on the number of entries in a Condition, which is a node's health report.
const (
	MaxTables     = 16
	MaxModels     = 16
	MaxPoints     = 56 // maximum number of daily metric values for each model
	MaxDrifted    = 8  // maximum number of drifted columns reported for each model
	MaxLateInputs = 8
)

// SkewHint is the advice for a column in which prediction requests differ from the training rows.
// `job` is the name of the model's job, or "" if it is not known.
func SkewHint(job string) advice.Text {
	return advice.New("if the column is known only after the outcome, predictions are worse than ",
		"the metrics show; ", RemoveInputHint(job),
		". Otherwise, check the application that sends the requests")
}

// RemoveInputHint says how to make a recurring job train without an input. `job` may be "".
func RemoveInputHint(job string) advice.Text {
	return advice.New("to retrain without it, move it from columns to ignore in schema.yaml, ",
		"then run ", advice.Choir("job update JOB job.yaml --narrow", job), " and ",
		advice.Choir("job continue JOB", job),
		" (a masked, private or approved job instead waits for its next run)")
}

// OpenRowsHint is the advice for predictions whose rows already count as final.
const OpenRowsHint = "if such rows are still open, set labelDelay in the table's schema"

// DayOf returns the UTC day of t as the number of days since 1 January 1970.
func DayOf(t time.Time) uint32 { return uint32(max(t.Unix(), 0) / (24 * 60 * 60)) }

// Sanitize returns a copy of a node's health report that is within the size limits, consistent and
// safe to print.
func Sanitize(c *choirv1.Condition) *choirv1.Condition {
	out := &choirv1.Condition{Withheld: printable(c.GetWithheld()), DiskLow: c.GetDiskLow(),
		RestsUntilMs: max(c.GetRestsUntilMs(), 0)}
	for _, code := range truncate(c.GetCodes(), MaxCodes) {
		out.Codes = append(out.Codes,
			&choirv1.AlertCode{Code: code.GetCode(), Subject: printable(code.GetSubject())})
	}
	out.Codes = LimitCodes(out.Codes)
	if c == nil || out.Withheld != "" {
		return out
	}
	for _, table := range truncate(c.MaskedTables, MaxTables) {
		out.MaskedTables = append(out.MaskedTables, printable(table))
	}
	out.DiskFreePercent = min(c.DiskFreePercent, 100)
	out.Proposals = LimitProposals(c.Proposals)
	for _, t := range truncate(c.Tables, MaxTables) {
		out.Tables = append(out.Tables, &choirv1.TableCondition{Table: printable(t.GetTable()),
			ImportedMs: max(t.GetImportedMs(), 0), ArrivedMs: max(t.GetArrivedMs(), 0),
			UsualGapHours: min(t.GetUsualGapHours(), 366*24), RefusedMs: max(t.GetRefusedMs(), 0),
			Refusal: printable(t.GetRefusal()), StillRefused: t.GetStillRefused()})
	}
	seen := map[string]bool{}
	for _, m := range truncate(c.Models, MaxModels) {
		if name := printable(m.GetModel()); !seen[name] {
			seen[name], out.Models = true, append(out.Models, sanitizeModel(m))
		}
	}
	return out
}

func sanitizeModel(m *choirv1.ModelCondition) *choirv1.ModelCondition {
	out := &choirv1.ModelCondition{Model: printable(m.GetModel()), Metric: printable(m.GetMetric()),
		Release: m.GetRelease(), Logged: m.GetLogged(), StaleHistory: m.GetStaleHistory()}
	for _, input := range truncate(m.GetLateInputs(), MaxLateInputs) {
		if name := printable(input); name != "" {
			out.LateInputs = append(out.LateInputs, name)
		}
	}
	n := min(len(m.GetDays()), len(m.GetRows()), len(m.GetWeights()), len(m.GetValues()))
	baselines := HasBaselines(m)
	out.Events = baselines && m.Events
	for i := max(n-MaxPoints, 0); i < n; i++ {
		value, kept := float64(m.Values[i]), len(out.Days)
		if !(value >= 0) || math.IsInf(value, 0) || value > 1 && !isErrorMetric(out.Metric) ||
			m.Rows[i] < MinRows || m.Weights[i] == 0 || m.Weights[i] > m.Rows[i] ||
			kept > 0 && m.Days[i] <= out.Days[kept-1] {
			continue
		}
		out.Days, out.Rows = append(out.Days, m.Days[i]), append(out.Rows, m.Rows[i])
		out.Weights, out.Values = append(out.Weights, m.Weights[i]), append(out.Values, m.Values[i])
		if baselines {
			out.Popularity = append(out.Popularity, m.Popularity[i])
			out.BuyAgain = append(out.BuyAgain, m.BuyAgain[i])
		}
	}
	out.Cards = sanitizeCards(out, m.GetCards())
	for _, d := range truncate(m.GetDrifted(), MaxDrifted) {
		out.Drifted = append(out.Drifted, &choirv1.DriftedColumn{Column: printable(d.GetColumn()),
			Requests: d.GetRequests(), How: printable(d.GetHow()), Percent: min(d.GetPercent(), 100),
			Day: d.GetDay()})
	}
	return out
}

func truncate[T any](all []T, n int) []T { return all[:min(len(all), n)] }

func printable(text string) string {
	const maxBytes = 128
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, strings.ToValidUTF8(text[:min(len(text), maxBytes)], ""))
}

// IsOverdue reports whether a table that received rows regularly has stopped receiving them. A
// weekend without new rows is tolerated. Once a table has been overdue for 30 days, it is assumed
// to be complete and IsOverdue returns false again.
func IsOverdue(t *choirv1.TableCondition, now time.Time) bool {
	const weekend, slack = 72 * time.Hour, 12 * time.Hour
	usual := time.Duration(t.GetUsualGapHours()) * time.Hour
	last := time.UnixMilli(max(t.GetArrivedMs(), t.GetImportedMs()))
	late := now.Sub(last) - max(usual, weekend) - slack
	return usual > 0 && late > 0 && late < 30*24*time.Hour
}

// AddPoint appends one day's score to a node's report on a model. It rounds the values as follows:
//
//   - counts: down to two significant digits
//   - an error metric: to three significant digits
//   - a proportion or an AUC: to two decimal places
func AddPoint(m *choirv1.ModelCondition, day uint32, s Score) {
	m.Days, m.Values = append(m.Days, day), append(m.Values, rounded(m.Metric, *s.Value(m.Metric)))
	m.Rows = append(m.Rows, twoDigits(float64(s.Rows)))
	m.Weights = append(m.Weights, twoDigits(s.Weight))
}

func rounded(metric string, value float64) float32 {
	step := .01
	// The average precision of a rare label can be below 0.01.
	digits := map[string]float64{"rmse": 3, "mae": 3, "loss": 3, "average_precision": 2}[metric]
	if digits > 0 && value > 0 {
		step = math.Pow(10, math.Floor(math.Log10(value))+1-digits)
	}
	return float32(math.Round(value/step) * step)
}

func twoDigits(x float64) uint32 {
	n, unit := uint32(min(x, math.MaxInt32)), uint32(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return n / unit * unit
}
