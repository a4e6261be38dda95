package nodecmd

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/plot"
	"choir.example/internal/present/theme"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

//go:embed report.html
var reportHTML string

// report is the page of --report. It must not show the parts of the status that can quote rows,
// such as Fit, SharedErrors, the tables' warnings, and an erasure's Owner, Reason and Failure.
type report struct {
	*node.Status
	Now    time.Time
	Policy string
	Budget string
	reader advice.Context // how a command reaches this node
}

func (c *statusCommand) writeReport(t *cli.Terminal, file localnode.File, s *node.Status) error {
	r := report{Status: s, Now: clock.Now(), reader: c.reader(s)}
	if file.Policy != (node.Policy{}) {
		r.Policy, _ = yamlfile.Inline(file.Policy) // cannot fail: it has only strings and numbers
	}
	if s.Spent != nil && (s.Spent.Epsilon > 0 || file.Policy.Epsilon > 0) {
		var text strings.Builder
		printSpent(&cli.Terminal{Out: &text, Err: &text}, s.Spent)
		r.Budget = text.String()
	}
	page, err := r.render()
	if err == nil {
		err = replaceReport(c.Report, page)
	}
	if err == nil {
		fmt.Fprintf(t.Err, "wrote %s (%s)\n", c.Report, format.Count(len(s.Alerts), "alert"))
	}
	return err
}

// replaceReport writes a page, unless that would destroy anything but an earlier report.
func replaceReport(path string, page []byte) error {
	if !isReplaceable(path) {
		return usererr.WithHint(fmt.Errorf("%s exists, and is not an earlier report", path),
			"pass the name of a new file to --report")
	}
	err := seal.WriteFile(path, page)
	if cause, ok := errors.AsType[syscall.Errno](err); ok { // omit the temporary file's name
		return fmt.Errorf("write %s: %w", path, cause)
	}
	return err
}

func isReplaceable(path string) bool {
	const marker = `<meta name="generator" content="choir node status">`
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return err != nil // the write reports any cause other than a missing file
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 256))
	return err == nil && (len(head) == 0 || bytes.Contains(head, []byte(marker)))
}

func (r report) render() ([]byte, error) {
	var page bytes.Buffer
	err := template.Must(theme.New("report").Funcs(template.FuncMap{
		"when":  func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") },
		"bytes": format.Bytes[int], "first": oversight.JoinFirst[string],
		"number": thousands, "split": strings.Split,
		"seconds":  func(n int64) time.Duration { return time.Duration(n) * time.Second },
		"isBetter": func(v scorecard.Verdict) bool { return v == scorecard.Better },
	}).Parse(reportHTML)).Execute(&page, r)
	return names.ShowHTML(format.ShowBidi(r.reader.Fill(page.Bytes()))), err
}

// RenderReport returns the page of --report for a node without a privacy policy.
func RenderReport(s *node.Status, reader advice.Context) ([]byte, error) {
	return report{Status: s, Now: clock.Now(), reader: reader}.render()
}

func thousands(n int) string { return format.Thousands(fmt.Sprint(n), ",") }

// Facts returns the tiles at the top of the page.
func (r report) Facts() []theme.Fact {
	imported, sent := theme.Fact{Name: "Last import"}, theme.Fact{Name: "Last update sent"}
	for _, one := range slices.Backward(r.Imports) {
		if one.Rejected == "" {
			imported.Value, imported.Note = one.Time.UTC().Format(time.DateOnly), "table "+one.Table
		}
	}
	if n := len(r.Sent); n > 0 {
		sent.Value, sent.Note = r.Sent[n-1].Time.UTC().Format(time.DateOnly), "job "+r.Sent[n-1].Job
	}
	rows := r.Rows[store.Train] + r.Rows[store.Validation] + r.Rows[store.Held]
	for _, table := range r.Tables {
		rows += table.Waiting
	}
	return []theme.Fact{{Name: "Rows", Value: thousands(rows),
		Note: "in " + format.Count(len(r.Tables), "table")}, imported, sent}
}

type modelQuality struct {
	node.LocalEvaluation
	Chart template.HTML
}

// Quality returns every model that the node serves or has evaluated.
func (r report) Quality() (all []*modelQuality) {
	named := func(name string) *modelQuality {
		if i := slices.IndexFunc(all, func(m *modelQuality) bool { return m.Model == name }); i >= 0 {
			return all[i]
		}
		all = append(all, &modelQuality{LocalEvaluation: node.LocalEvaluation{Model: name}})
		return all[len(all)-1]
	}
	for _, e := range r.Evaluations {
		named(e.Model).LocalEvaluation = e
	}
	for _, m := range r.Models {
		named(m.Name).Release = m.Version
	}
	for _, q := range r.Live {
		named(q.Model).Chart = trendChart(q)
	}
	return all
}

func trendChart(q node.LiveQuality) template.HTML {
	if len(q.Trend) == 0 {
		return ""
	}
	var days, served, baseline []float64
	last := q.Trend[len(q.Trend)-1]
	for _, p := range q.Trend {
		if p.Title == last.Title { // the metric changes if classes become rare
			days = append(days, float64(p.Day.Unix()/(24*60*60)))
			served, baseline = append(served, p.Served), append(baseline, p.Baseline)
		}
	}
	if last.Lower {
		last.Title += " (lower is better)"
	}
	return template.HTML(plot.Chart{Title: last.Title, Days: true, MinSpan: math.Abs(last.Served) / 5,
		Lines: []plot.Line{{Name: "served", X: days, Y: served, End: true},
			{Name: "baseline", X: days, Y: baseline, End: true, Dashed: true}}}.SVG())
}

// sentTotal sums the updates of one job, kind and protection.
type sentTotal struct {
	sentKind
	Count, Bytes int
	Last         time.Time
}

type sentKind struct {
	Job, Kind      string
	Masked, Noised bool
}

// Totals sums the journal of sent updates. Only the most recently active jobs are named.
func (r report) Totals() (all []sentTotal) {
	const maxJobs = 6
	var jobs []string
	for _, s := range slices.Backward(r.Sent) {
		if s.Kind == "query" {
			s.Job = "all queries"
		} else if len(jobs) >= maxJobs && !slices.Contains(jobs, s.Job) {
			s.Job = "other jobs"
		}
		if !slices.Contains(jobs, s.Job) {
			jobs = append(jobs, s.Job)
		}
		kind := sentKind{s.Job, s.Kind, s.Policy == "masked", s.Mechanism == "gaussian"}
		i := slices.IndexFunc(all, func(t sentTotal) bool { return t.sentKind == kind })
		if i < 0 {
			i, all = len(all), append(all, sentTotal{sentKind: kind, Last: s.Time})
		}
		all[i].Count, all[i].Bytes = all[i].Count+1, all[i].Bytes+s.Bytes
	}
	slices.SortStableFunc(all, func(a, b sentTotal) int {
		return cmp.Or(slices.Index(jobs, a.Job)-slices.Index(jobs, b.Job), cmp.Compare(b.Kind, a.Kind))
	})
	return all
}
