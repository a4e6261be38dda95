package nodecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/weight"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// statusCommand is `choir node status`.
type statusCommand struct {
	localnode.Flag
	cli.OutputFlag
	Check bool `help:"Exit with code 1 if there are any alerts."`
	All   bool `help:"Show all metrics, days and columns, and all recorded updates and declined tasks."`

	Report string `help:"Write the status to this file as a web page, without customer ids or rows." placeholder:"FILE"`
}

// maxRecentLines limits the length of each list without --all, so that problems do not scroll off
// the screen.
const maxRecentLines = 10

// Help returns the detailed text for --help.
func (statusCommand) Help() string {
	return `Shows the node's alerts, each with a code and a fix. They cover imports, restores, labels,
history, drift, model quality and the disk, even if the node reports none of these.

It then shows the node's data, its current activity, and the most recent updates that it sent: job,
round, size, time, digest, privacy policy, and whether the update counted. The node keeps a record
of the last 1,000 updates.

For each model, one line compares what the node serves with its baseline: on later rows (live), or
else on the node's validation rows. --all adds the local, federated and personal models, and each
day and column. The command also shows what the node reports to the coordinators.

If the node is not running, the command reads the node's directory.

Example: choir node status --config n1.yaml`
}

// ChooseNode defaults to the first shop.
func (c *statusCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run shows the node's status.
func (c *statusCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	s, err := localnode.FreshStatus(ctx, t, file)
	if err != nil {
		return err
	}
	s.URL = cmp.Or(s.URL, file.URL()) // a stopped node reports none
	addSchemaChanges(ctx, t, file, s)
	if c.Report != "" {
		if err := c.writeReport(t, file, s); err != nil {
			return err
		}
	}
	if c.JSON() {
		err = cli.PrintJSON(t.Out, s)
	} else if c.Report == "" {
		err = c.printNode(t, s)
	}
	if err == nil && c.Check {
		return checkAlerts(s.Alerts)
	}
	return err
}

func (c *statusCommand) printNode(t *cli.Terminal, s *node.Status) error {
	state := "is not running"
	switch {
	case s.NotReady != "":
		state = "is running, but is not ready: " + s.NotReady
	case s.Running && s.Doing != "":
		state = "is running: " + s.Doing
	case s.Running && (s.Fork != "" || s.Resting != "" && strings.Contains(s.Damaged, s.Resting)):
		state = "is running, but is not training"
	case s.Running && s.Resting != "":
		state = "is running, but is idle: " + s.Resting
	case s.Running:
		state = "is running"
	}
	fmt.Fprintf(t.Out, "%s of federation %s %s; certificate expires %s\n", s.Name, s.Federation, state,
		s.CertificateExpires.UTC().Format(time.RFC3339))
	printAlerts(t.Out, s.Alerts, c.reader(s))
	fmt.Fprintf(t.Out, "holds %s for training, %d for validation, %d held out",
		format.Count(s.Rows[store.Train], "row"), s.Rows[store.Validation], s.Rows[store.Held])
	if s.Schema != "" && len(s.Tables) < 2 {
		fmt.Fprintf(t.Out, ", with schema %s", s.Schema)
	}
	fmt.Fprintln(t.Out)
	view.PrintTableRows(t.Out, s.Tables)
	for _, warning := range s.RowWarnings {
		printUnlessAlerted(t.Out, s.Alerts, "warning: ", warning)
	}
	view.PrintZones(t.Out, s.Tables)
	if s.Hours != "" {
		fmt.Fprintln(t.Out, "training hours:", s.Hours)
	}
	for _, cut := range s.Cuts {
		fmt.Fprintln(t.Out, cut)
	}
	for _, texts := range s.Texts {
		fmt.Fprintln(t.Out, strings.Join(texts.Lines(), "\n"))
	}
	for _, e := range s.Encoders {
		fmt.Fprintln(t.Out, format.OneLine(e.String()))
	}
	printSchemaChanges(t.Out, s.SchemaChanges, c.reader(s))
	for _, f := range s.Fit {
		fmt.Fprintln(t.Out, advice.Join(f.Lines(), "\n").In(c.reader(s)))
	}
	printUnlessAlerted(t.Out, s.Alerts, "damaged: ", s.Damaged)
	for _, m := range s.Repaired {
		fmt.Fprintf(t.Out, "repaired %s on %s: %s\n", m.File, m.Time.Format(time.DateOnly), m.How)
	}
	printUnlessAlerted(t.Out, s.Alerts, "", s.Fork)
	view.PrintGuestRetention(t.Out, s.Expiry)
	view.PrintHiddenRows(t.Out, s.Expiry)
	printErasures(t.Out, s.Erasures, c.reader(s))
	if s.Erasing {
		fmt.Fprintf(t.Out, "an erasure has not finished; run %s again to see why\n",
			advice.Choir("data erase --owner ID").In(c.reader(s)))
	}
	if s.Spent != nil {
		printSpent(t, s.Spent)
		view.PrintLedgerState(t.Out, s.Spent.Standing, c.reader(s))
	}
	printMasks(t.Out, s)
	if s.Trainer != "" {
		fmt.Fprintln(t.Out, "the trainer", s.Trainer)
	}
	for _, e := range s.SharedErrors {
		fmt.Fprintf(t.Out, "at %s, the node sent operators the trainer's error from round %d of job "+
			"%s:\n  %s\n",
			e.Time.Format(time.RFC3339), e.Round, e.Job, strings.Join(e.Lines, "\n  "))
	}
	if s.URL != "" {
		fmt.Fprintln(t.Out, "prediction address:", s.URL)
	}
	if len(s.OnlyModels) > 0 {
		fmt.Fprintln(t.Out, "downloads only releases of", strings.Join(s.OnlyModels, ", "))
	}
	for _, m := range s.Models {
		fmt.Fprintf(t.Out, "serves model %s, release %d, %s, digest %s\n", m.Name, m.Version,
			m.Variant, m.Digest)
	}
	for _, p := range s.Personal {
		fmt.Fprintln(t.Out, p)
	}
	for _, why := range slices.Concat(s.TooLarge, s.Unserved) {
		fmt.Fprintln(t.Out, why)
	}
	c.printLocalEvaluations(t, s)
	for _, q := range s.Live {
		if !c.All && len(s.Alerts) > 0 {
			q = withoutDrift(q)
		}
		for _, line := range q.Lines(c.All) {
			fmt.Fprintln(t.Out, line)
		}
	}
	c.printReported(t.Out, s.Told)
	for _, x := range s.Serving {
		fmt.Fprintf(t.Out,
			"reports to the coordinators for model %s, release %d: %d requests, %d failed; %d outcomes, "+
				"%d predicted correctly\n",
			x.Model, x.Version, x.Requests, x.Failed, x.Examples, x.Correct)
	}
	return c.printSent(t, s)
}

// printReported lists the information that the node sends to the coordinators when it polls.
// Without --all, long lists of metrics are shortened.
func (c *statusCommand) printReported(out io.Writer, lines []string) {
	const shown = 3
	if len(lines) > 0 {
		fmt.Fprintln(out, "reports to the coordinators (set report: false to stop sending live "+
			"metrics and alert codes; training rounds are not affected):")
	}
	for _, line := range lines {
		if parts := strings.Split(line, "; "); !c.All && len(parts) > shown {
			line = fmt.Sprintf("%s; and %d more", strings.Join(parts[:shown], "; "), len(parts)-shown)
		}
		fmt.Fprintln(out, " ", line)
	}
}

// printMasks prints the node owner's secure aggregation requirements and the masked rounds in
// progress.
func printMasks(out io.Writer, s *node.Status) {
	if m := s.Masks; m != nil {
		fmt.Fprintf(out, "sends only masked updates (hide_among %d, colluders %d), and pins %s\n",
			m.HideAmong, m.Colluders, format.Count(m.Peers, "peer"))
		for _, peer := range s.MovedPeers {
			fmt.Fprintf(out, "the pinned peer %s has moved, and its pin now applies to %s (%x)\n",
				peer.From, peer.To, seal.KeyFingerprint(peer.NewKey))
		}
		if m.MaxShare > 0 {
			fmt.Fprintf(out, "withdraws from any round in which its update could be more than %.4g %% of "+
				"the sum\n",
				100*m.MaxShare)
		}
		if m.Trouble != "" {
			fmt.Fprintln(out, "cannot participate in any job:", m.Trouble)
		}
	}
	for _, r := range s.Masking {
		fmt.Fprintf(out, "is at step %s of masked round %d of job %s, attempt %d\n", r.Step, r.Round,
			r.Job, r.Attempt)
	}
	printShares(out, s.Sent)
}

// printShares prints a warning for each job in which this node's last update could make up most of
// a masked sum. Secure aggregation hides little of such an update.
func printShares(out io.Writer, sent []node.Sent) {
	last := map[string]float64{}
	for _, x := range sent {
		last[x.Job] = cmp.Or(x.Share, last[x.Job])
	}
	for _, job := range slices.Sorted(maps.Keys(last)) {
		if last[job] > weight.DominantShare {
			fmt.Fprintf(out, "this node's update can be %d %% of a masked sum in job %s, so secure "+
				"aggregation may hide little of the update; to limit this share, set policy.max_share on the "+
				"node and weight_cap in the job\n", weight.Percent(last[job]), job)
		}
	}
}

// printSent lists the updates that the node sent and the tasks that it declined.
func (c *statusCommand) printSent(t *cli.Terminal, s *node.Status) error {
	fmt.Fprintf(t.Out, "%s awaiting a response\n\nwhat left this machine\n",
		format.Plural(fmt.Sprint(s.Waiting), "update is", "updates are"))
	tab := cli.NewTable("TIME", "JOB", "ROUND", "KIND", "BYTES", "POLICY", "NOISE", "CLIP", "OUTCOME",
		"DIGEST")
	shown := s.Sent[c.skipOldest(t.Out, len(s.Sent)):]
	for _, x := range shown {
		if x.Among > 0 {
			x.Policy += fmt.Sprintf(" among %d, threshold %d", x.Among, x.Threshold)
		}
		if x.Share > 0 {
			x.Policy += fmt.Sprintf(", share ≤ %d %%", weight.Percent(x.Share))
		}
		tab.Add(x.Time.UTC().Format(time.RFC3339), x.Job, fmt.Sprintf("%d.%d", x.Round, x.Attempt),
			x.Kind, x.Bytes, x.Policy, x.Mechanism, x.Clip, x.Outcome, x.Update[:min(len(x.Update), 16)])
	}
	if err := tab.Print(t.Out, "nothing"); err != nil {
		return err
	}
	for _, x := range shown {
		if x.Question != "" {
			fmt.Fprintf(t.Out, "%s requested: %s\n", x.Job, format.OneLine(x.Question))
		}
	}
	if slices.ContainsFunc(s.Sent, func(x node.Sent) bool { return x.Kind == "evaluate" }) {
		fmt.Fprintln(t.Out, "an evaluation contains the models' metrics; it may also contain losses "+
			"grouped by row age, and row counts grouped by age and by column")
	}
	if len(s.Declined) == 0 {
		return nil
	}
	fmt.Fprintln(t.Out, "\ndeclined tasks")
	tab = cli.NewTable("TIME", "JOB", "ROUND", "REASON")
	for _, x := range s.Declined[c.skipOldest(t.Out, len(s.Declined)):] {
		tab.Add(x.Time.UTC().Format(time.RFC3339), x.Job, fmt.Sprintf("%d.%d", x.Round, x.Attempt),
			x.Reason)
	}
	return tab.Print(t.Out, "nothing")
}

// skipOldest returns how many of a list's oldest lines to omit. If any lines are omitted, it prints
// a note that --all shows them.
func (c *statusCommand) skipOldest(out io.Writer, lines int) int {
	if c.All || lines <= maxRecentLines {
		return 0
	}
	fmt.Fprintf(out, "showing the last %d of %d; add --all to list them all\n", maxRecentLines, lines)
	return lines - maxRecentLines
}

// printLocalEvaluations prints how released models perform on the node's own rows, and which
// releases the node refuses to serve.
func (c *statusCommand) printLocalEvaluations(t *cli.Terminal, s *node.Status) {
	for _, w := range s.Evaluations {
		if w.Headline != nil {
			printUnlessAlerted(t.Out, s.Alerts, "", w.Model+": "+w.Headline.String())
		}
		details := c.All || w.Headline == nil // without a headline, the details are all there is
		if details && w.Others != nil {
			fmt.Fprintln(t.Out, w)
		}
		if details && w.Later != nil {
			fmt.Fprintf(t.Out, "%s: %s\n", w.Model, w.Later)
		}
		if w.NotEvaluated != "" {
			fmt.Fprintf(t.Out, "installs releases of %s without first comparing their quality: %s\n",
				w.Model, w.NotEvaluated)
		}
		if w.Refused != nil {
			fmt.Fprintf(t.Out, "does not serve release %d of %s: %s\n", w.Refused.Release, w.Model,
				w.Refused.Reason)
		}
	}
}

// printSpent prints the epsilon that the node has spent in private jobs. It also lists the jobs and
// queries that this epsilon does not cover.
func printSpent(t *cli.Terminal, p *node.Spent) {
	if p.Standing != nil && slices.ContainsFunc(p.Standing.Holds, isLost) {
		fmt.Fprint(t.Out, "has spent an unknown epsilon")
		if p.Epsilon > 0 {
			fmt.Fprintf(t.Out, ", at least %s at delta %v", oversight.FormatEpsilon(p.Epsilon), p.Delta)
		}
	} else {
		fmt.Fprintf(t.Out, "has spent epsilon %s at delta %v in %s",
			oversight.FormatEpsilon(p.Epsilon), p.Delta, format.Count(p.Jobs, "private job"))
	}
	if p.HonestPeers > 0 {
		fmt.Fprintf(t.Out, ", or %s if its pinned peers are honest",
			oversight.FormatEpsilon(p.HonestPeers))
	}
	if p.Policy.Epsilon > 0 {
		fmt.Fprintf(t.Out, "; its policy allows %v", p.Policy.Epsilon)
		if p.Policy.Noise == mechanism.SharedNoise {
			fmt.Fprint(t.Out, " with honest peers")
		}
	}
	if p.Unprotected > 0 {
		fmt.Fprintf(t.Out, "; this epsilon does not cover %s without differential privacy",
			format.Count(p.Unprotected, "job"))
	}
	if p.Queries > 0 {
		fmt.Fprintf(t.Out, "; no epsilon covers the exact results (without noise) that the node "+
			"sent for %s",
			format.Plural(fmt.Sprint(p.Queries), "query", "queries"))
	}
	if p.OtherUnit > 0 {
		fmt.Fprintf(t.Out, "; this epsilon is not a guarantee per %s, because %s used a different or "+
			"unknown privacy unit",
			cmp.Or(p.Policy.User, "row"), format.Count(p.OtherUnit, "job"))
	}
	fmt.Fprintln(t.Out)
	if d := p.Days; d != nil {
		last := d.Periods[len(d.Periods)-1]
		fmt.Fprintf(t.Out, "spending depends on the day on which a row arrived, and the value above is "+
			"the maximum. Rows from %s have spent %s, and later rows start at %s; use -o json to list "+
			"all days\n",
			last.Last, oversight.FormatEpsilon(last.Epsilon), oversight.FormatEpsilon(d.NewRows))
	}
	view.WarnIfWeak(t.Err, p.Epsilon, p.Delta)
}

func isLost(h node.Hold) bool { return h.Lost }
