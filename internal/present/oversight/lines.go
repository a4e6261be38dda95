package oversight

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// Line is one of a job's terms, formatted for display. Text contains no line breaks or
// bidirectional control characters.
type Line struct{ Name, Text string }

const notRecordedText = "not recorded: the job is older than protocol version 3"

const exactQueryText = "none: results are exact, and differences between several results can " +
	"reveal rows; each node suppresses groups with fewer than 10 customers"

// Lines formats a job's terms for display, followed by the changes that a pending job update will
// make.
func (t *Terms) Lines() []Line { return append(t.currentLines(), t.UpdateLines()...) }

// UpdateLines formats the changes that a pending job update will make.
func (t *Terms) UpdateLines() (lines []Line) {
	if t.Update == nil {
		return nil
	}
	current := t.currentLines()
	next := *t
	next.setFromRecord(t.Update.record)
	for _, l := range next.currentLines() {
		// List the lines that the pending job update changes. Skip the "Rounds" line, because the
		// "Recurrence" line already shows the rounds per run.
		if l.Name != "Rounds" && !slices.Contains(current, l) {
			lines = append(lines, Line{"Update", l.Name + " from the next run: " + l.Text})
		}
	}
	return lines
}

func (t *Terms) proposals() string {
	if len(t.Shareable) == 0 {
		return "nodes propose none"
	}
	return "nodes may propose frequent values of " + join(t.Shareable, ", ") +
		"; added values are logged and cannot be erased"
}

func (t *Terms) currentLines() []Line {
	lines := []Line{
		{"Purpose", t.purpose()},
		{"Columns", t.scoped(t.columns())},
		{"Label", t.scoped(cmp.Or(t.Label, "the examples' own label") + ", for model " + t.Model)},
		{"Nodes", t.participants()},
		{"Rounds", t.rounds()},
		{"Recurrence", t.scoped(t.recurrence())},
		{"Protection", t.protection()},
		{"End date", t.end()},
	}
	if t.Question != "" {
		lines = []Line{{"Purpose", t.purpose()}, {"Query", t.Question}, {"Columns", t.columns()},
			{"Nodes", t.participants()}, {"Protection", exactQueryText}, {"End date", t.end()}}
	}
	if len(t.Encoders) > 0 {
		lines = append(lines, Line{"Encoder", t.encoders()})
	}
	if t.Differences {
		lines = append(lines, Line{"Decisions", "by differences between models, summed over the nodes that " +
			"are online; sums with and without a node reveal its metric against a baseline"})
	}
	if t.Renews {
		lines = append(lines, Line{"Statistics", t.renewal()})
	}
	if len(t.Shareable) > 0 {
		lines = append(lines, Line{"New values", t.proposals()})
	}
	if t.Trainer != "" {
		lines = append(lines, Line{"Trainer", t.trainer()}, Line{"Releases", trainerReleases})
		lines = append(lines, Line{"Code", t.code()})
	}
	if t.Updates > 0 {
		lines = append(lines, Line{"Updates", fmt.Sprintf("%d; earlier rounds may have had different "+
			"terms; the audit log has each change", t.Updates)})
	}
	if t.Start != "" {
		lines = append(lines, Line{"First model", t.Start})
	}
	for i := range lines {
		lines[i].Text = format.OneLine(lines[i].Text)
	}
	return lines
}

// String formats the terms for a terminal, one per line.
func (t *Terms) String() string { return FormatLines(t.Lines()) }

// FormatLines formats lines for a terminal.
func FormatLines(lines []Line) string {
	var b strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&b, "  %-12s %s\n", l.Name+":", l.Text)
	}
	return b.String()
}

// scoped returns the given text if the audit log records the job's details, such as its table and
// columns (see Terms.Complete). Otherwise it returns a "not recorded" notice. The details are
// missing for jobs from before protocol version 3.
func (t *Terms) scoped(text string) string {
	if !t.Complete {
		return notRecordedText
	}
	return text
}

func (t *Terms) purpose() string { return cmp.Or(t.Purpose, "none stated") }

func (t *Terms) encoders() string {
	var all []string
	for _, e := range t.Encoders {
		all = append(all, fmt.Sprintf("%s for column %s, digest %s", e.Name, e.Column, e.Digest))
	}
	return strings.Join(all, "; ")
}

func (t *Terms) columns() string {
	if t.Table == "" {
		return "none: the job reads examples without a schema"
	}
	text := cmp.Or(join(t.Columns, ", "), "none")
	if t.MoreColumns > 0 {
		text += fmt.Sprintf(" and %d more, whose names do not fit into the log", t.MoreColumns)
	}
	return text + " (table " + t.Table + ")"
}

// join joins names with separator. It quotes any name that could be mistaken for several names.
func join(names []string, separator string) string {
	var all []string
	for _, name := range names {
		if strings.ContainsAny(name, ` ,;"`) {
			name = strconv.Quote(name)
		}
		all = append(all, name)
	}
	return strings.Join(all, separator)
}

// participants describes which nodes the job selects, how many updates a round waits for, and the
// minimum cohort. The JSON output (see Change) uses a shorter description, from the Terms.nodes
// method.
func (t *Terms) participants() string {
	if t.record == nil || !t.Complete {
		return t.nodes()
	}
	goal := "every eligible node that is online"
	switch {
	case t.Devices && t.Goal == 0:
		return fmt.Sprintf("%s; each round takes the devices that check in; minimum cohort %d",
			t.selection(), t.MinimumCohort)
	case t.Devices:
		goal = format.Count(t.Goal, "update") + ", but counts and evaluations may take more"
	case t.Goal > 0:
		goal = format.Count(t.Goal, "update")
	}
	return fmt.Sprintf("%s; each round waits for %s; minimum cohort %d", t.selection(), goal,
		t.MinimumCohort)
}

// selection describes which nodes the job's conditions select.
func (t *Terms) selection() string {
	everyone, some := "all", "those"
	if t.Devices {
		some = "devices (one person's rows each)"
		everyone = "all " + some
	}
	if len(t.Where) == 0 {
		return everyone
	}
	var all []string
	for _, c := range t.Where {
		all = append(all, c.Label+" is "+join(c.Values, " or "))
	}
	return some + " whose " + strings.Join(all, " and whose ")
}

func (t *Terms) nodes() string {
	switch {
	case t.record == nil:
		return notRecordedText
	case !t.Complete:
		return fmt.Sprintf("minimum cohort %d; node selection and goal are %s",
			t.MinimumCohort, notRecordedText)
	}
	goal := "all of them"
	if t.Goal > 0 {
		goal = fmt.Sprint(t.Goal)
	}
	return fmt.Sprintf("%s; goal in each round: %s; minimum cohort %d", t.selection(), goal,
		t.MinimumCohort)
}

func (t *Terms) rounds() string {
	text := fmt.Sprint("at most ", t.Rounds+t.Added)
	if t.record == nil {
		text = notRecordedText
	}
	if t.Added > 0 {
		text += fmt.Sprintf(", including %d added by operators", t.Added)
	}
	if t.Backtest {
		text += ", and as many before them for a backtest on each node's newest rows"
	}
	if t.EveryRounds > 0 {
		text += ", plus more in each recurring run"
	}
	return text
}

func (t *Terms) recurrence() string {
	if t.EveryRounds == 0 {
		return "none: the job runs once"
	}
	every := (time.Duration(t.EverySeconds) * time.Second).String()
	every = strings.Replace(strings.Replace(every, "m0s", "m", 1), "h0m", "h", 1)
	text := fmt.Sprintf("every %s; rounds per run: at most %d", every, t.EveryRounds)
	if t.record.Protects() {
		return text + "; a failed run may be resumed later"
	}
	if t.Table != "" && t.record.MayRenew() {
		text += fmt.Sprintf("; up to %d trials with the same number of rounds may follow a run",
			audit.MaxTrials)
	}
	return text + "; a run is repeated sooner if it fails or if too few nodes evaluate its model"
}

func (t *Terms) protection() string {
	text := t.Guarantee()
	if t.Epsilon > 0 {
		text = "differential privacy, " + text
	}
	return text + "; " + audit.Masks{HideAmong: t.HideAmong, Colluders: t.Colluders}.String()
}

// Guarantee describes the job's differential privacy, with the conditions under which it holds.
func (t *Terms) Guarantee() string {
	text := mechanism.Of(t.privacy).Guarantee(t.privacy)
	if t.EpsilonAlone > 0 {
		text += fmt.Sprintf(" and epsilon %.2f otherwise", t.EpsilonAlone)
	}
	if t.WindowDays > 0 {
		text += fmt.Sprintf(", over all runs; each run reads a window of %dd", t.WindowDays)
	}
	return text
}

// grouping describes how secure aggregation groups the nodes. A job update that changes the
// grouping requires a new approval.
func (t *Terms) grouping() string {
	switch {
	case t.HideAmong == 0:
		return "not masked"
	case t.record.FixedGroups:
		return "over fixed sets of nodes"
	case t.record.Repeats:
		return "of values that repeat from round to round"
	}
	return "over the groups of each round"
}

func (t *Terms) renewal() string {
	switch {
	case t.record.MayRenew() && !t.Renews:
		return "may be collected again"
	case !t.Renews:
		return "collected once"
	case t.Epsilon > 0:
		return "collected again when a job update requires it, within the same epsilon"
	}
	return "may be collected again, and runs may read only the newest rows. The statistics are " +
		"always summed over the same sets of nodes. If only one node's rows change between two sums, " +
		"the difference reveals that node's contribution"
}

// trainerReleases applies to all trainers, because the audit log does not say what a label holds.
const trainerReleases = "a trainer's model, such as a language model's adapter, can memorise its " +
	"rows, and every party receives it; secure aggregation does not prevent this, and an erasure " +
	"does not undo it"

func (t *Terms) code() string {
	if t.TrainerCode == "" {
		return "not named; each node runs the trainer that its owner has installed"
	}
	return "digest " + t.TrainerCode + ", as each node's trainer reports it"
}

func (t *Terms) trainer() string {
	if t.Trainer == "" {
		return "none"
	}
	text := "receives the settings " + t.Trainer
	if t.Trainer == "{}" {
		text = "receives no settings"
	}
	if t.HideAmong > 0 {
		return text + "; its custom metrics stay on the nodes, because secure aggregation cannot hide " +
			"a metric that only one node reports"
	}
	return fmt.Sprintf("%s; may send up to %d custom metrics with each update", text,
		trainermetrics.MaxInUpdate)
}

func (t *Terms) end() string {
	switch {
	case !t.approved:
		return "none; an officer's approval may set one"
	case t.Unlimited:
		return "none; the approval has no limits, and also covers any rounds that operators add later"
	case t.Until == "":
		return "none"
	}
	return t.Until + " (UTC) is the last day"
}

// startText describes where a job's initial model comes from.
func startText(r *audit.StartModel, p mechanism.Privacy) string {
	text := fmt.Sprintf("release %d of %s", r.Version, r.Model)
	if r.Model == "" {
		text = "a file supplied by operator " + r.By
	}
	if note := mechanism.Of(p).Start; note != "" {
		text += "; " + note
	}
	return text
}
