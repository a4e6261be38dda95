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
	"choir.example/internal/present/format"
	"choir.example/node"
)

// statusCommand is `choir node status`.
type statusCommand struct {
	localnode.Flag
	cli.OutputFlag
	All bool `help:"List all recorded updates, declined tasks, days and columns, not only the last."`
}

// maxRecentLines is the length of a list without --all, so that what needs a person stays in sight.
const maxRecentLines = 10

// Help is the text of --help.
func (statusCommand) Help() string {
	return `Shows what the node holds, what it does, and the last updates that left this machine: job,
round, size, time, digest, privacy policy, and whether the update counted. The node records 1,000.
It also compares shared and personal models with ones trained alone, on the node's validation rows
and on the rows that came after these models. It shows live quality by day, drifted columns, and
what coordinators hear of them.
If the node does not run, the command reads its directory.

Example: choir node status --config n1.yaml`
}

// Run shows the node's status.
func (c *statusCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	s, err := localnode.Status(ctx, t, file)
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, s)
	}
	return c.printNode(t, s)
}

func (c *statusCommand) printNode(t *cli.Terminal, s *node.Status) error {
	state := "does not run"
	switch {
	case s.NotReady != "":
		state = "runs, but is not ready: " + s.NotReady
	case s.Running && s.Doing != "":
		state = "runs: " + s.Doing
	case s.Running && (s.Fork != "" || s.Resting != "" && strings.Contains(s.Damaged, s.Resting)):
		state = "runs, and does not train"
	case s.Running && s.Resting != "":
		state = "runs, rests: " + s.Resting
	case s.Running:
		state = "runs"
	}
	fmt.Fprintf(t.Out, "%s of federation %s %s; certificate until %s\n", s.Name, s.Federation, state,
		s.CertificateExpires.UTC().Format(time.RFC3339))
	fmt.Fprintf(t.Out, "holds %s for training, %d for validation, %d held back",
		format.Count(s.Rows[node.Train], "row"), s.Rows[node.Validation], s.Rows[node.Held])
	if s.Schema != "" && len(s.Tables) < 2 {
		fmt.Fprintf(t.Out, ", of schema %s", s.Schema)
	}
	fmt.Fprintln(t.Out)
	view.PrintTableRows(t.Out, s.Tables)
	view.PrintZones(t.Out, s.Tables)
	if s.Hours != "" {
		fmt.Fprintln(t.Out, "trains in the hours", s.Hours)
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
	for _, f := range s.Fit {
		fmt.Fprintln(t.Out, strings.Join(f.Lines(), "\n"))
	}
	if s.Damaged != "" {
		fmt.Fprintln(t.Out, "damaged:", s.Damaged)
	}
	for _, m := range s.Mended {
		fmt.Fprintf(t.Out, "mended %s on %s: %s\n", m.File, m.Time.Format(time.DateOnly), m.How)
	}
	if s.Fork != "" {
		fmt.Fprintln(t.Out, s.Fork)
	}
	view.PrintHiddenRows(t.Out, s.Expiry)
	printErasures(t.Out, s.Erasures)
	if s.Erasing {
		fmt.Fprintln(t.Out, "an erasure is not finished; repeat choir data erase to see why")
	}
	if s.Spent != nil {
		printSpent(t, s.Spent)
		view.PrintLedgerState(t.Out, s.Spent.Standing)
	}
	printMasks(t.Out, s)
	if s.Trainer != "" {
		fmt.Fprintln(t.Out, "the trainer", s.Trainer)
	}
	for _, e := range s.SharedErrors {
		fmt.Fprintf(t.Out, "told operators at %s why the trainer failed in round %d of job %s:\n  %s\n",
			e.Time.Format(time.RFC3339), e.Round, e.Job, strings.Join(e.Lines, "\n  "))
	}
	if len(s.OnlyModels) > 0 {
		fmt.Fprintln(t.Out, "fetches releases only of", strings.Join(s.OnlyModels, ", "))
	}
	for _, m := range s.Models {
		fmt.Fprintf(t.Out, "answers with model %s, release %d, %s, digest %s\n", m.Name, m.Version,
			m.Variant, m.Digest)
	}
	for _, p := range s.Personal {
		fmt.Fprintln(t.Out, p)
	}
	for _, why := range slices.Concat(s.TooLarge, s.Unserved) {
		fmt.Fprintln(t.Out, why)
	}
	printLocalEvaluations(t, s.Worth)
	for _, q := range s.Live {
		for _, line := range q.Lines(c.All) {
			fmt.Fprintln(t.Out, line)
		}
	}
	c.printReported(t.Out, s.Told)
	for _, x := range s.Serving {
		fmt.Fprintf(t.Out,
			"tells coordinators about model %s, release %d: %d requests, %d failed; %d outcomes, %d "+
				"predicted right\n",
			x.Model, x.Version, x.Requests, x.Failed, x.Examples, x.Correct)
	}
	return c.printSent(t, s)
}

// printReported lists what leaves with the node's polls. Without --all it shortens lists of
// figures.
func (c *statusCommand) printReported(out io.Writer, lines []string) {
	const shown = 3
	if len(lines) > 0 {
		fmt.Fprintln(out, "tells coordinators (report: false stops live metrics, but not rounds):")
	}
	for _, line := range lines {
		if parts := strings.Split(line, "; "); !c.All && len(parts) > shown {
			line = fmt.Sprintf("%s; and %d more", strings.Join(parts[:shown], "; "), len(parts)-shown)
		}
		fmt.Fprintln(out, " ", line)
	}
}

// printMasks says what the owner demands of secure aggregation, and which masked rounds are under
// way.
func printMasks(out io.Writer, s *node.Status) {
	if m := s.Masks; m != nil {
		fmt.Fprintf(out, "sends only masked updates (hide_among %d, colluders %d), and pins %s\n",
			m.HideAmong, m.Colluders, format.Count(m.Peers, "peer"))
		if m.MaxShare > 0 {
			fmt.Fprintf(out, "leaves a round in which it could be more than %.4g %% of the sum\n",
				100*m.MaxShare)
		}
		if m.Trouble != "" {
			fmt.Fprintln(out, "can take part in no job:", m.Trouble)
		}
	}
	for _, r := range s.Masking {
		fmt.Fprintf(out, "is at step %s of masked round %d of job %s, attempt %d\n", r.Step, r.Round,
			r.Job, r.Attempt)
	}
	printShares(out, s.Sent)
}

// printShares names the jobs whose last masked update could be most of its sum.
func printShares(out io.Writer, sent []node.Sent) {
	last := map[string]float64{}
	for _, x := range sent {
		last[x.Job] = cmp.Or(x.Share, last[x.Job])
	}
	for _, job := range slices.Sorted(maps.Keys(last)) {
		if last[job] > weight.DominantShare {
			fmt.Fprintf(out, "can be %d %% of a masked sum of job %s, so masks may hide little; "+
				"policy.max_share bounds that, with a weight_cap in the job\n", weight.Percent(last[job]), job)
		}
	}
}

// printSent lists the updates that left the machine, and the declined tasks.
func (c *statusCommand) printSent(t *cli.Terminal, s *node.Status) error {
	fmt.Fprintf(t.Out, "%d updates wait for an answer\n\nwhat left this machine\n", s.Waiting)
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
			fmt.Fprintf(t.Out, "%s asked about %s\n", x.Job, format.OneLine(x.Question))
		}
	}
	if slices.ContainsFunc(s.Sent, func(x node.Sent) bool { return x.Kind == "evaluate" }) {
		fmt.Fprintln(t.Out, "an evaluation has the models' figures, and may have their losses by age of "+
			"rows, and counts of rows by age and by column")
	}
	if len(s.Declined) == 0 {
		return nil
	}
	fmt.Fprintln(t.Out, "\nwhat it declined")
	tab = cli.NewTable("TIME", "JOB", "ROUND", "REASON")
	for _, x := range s.Declined[c.skipOldest(t.Out, len(s.Declined)):] {
		tab.Add(x.Time.UTC().Format(time.RFC3339), x.Job, fmt.Sprintf("%d.%d", x.Round, x.Attempt),
			x.Reason)
	}
	return tab.Print(t.Out, "nothing")
}

// skipOldest returns how many of a list's oldest lines are left out, and says how to see them.
func (c *statusCommand) skipOldest(out io.Writer, lines int) int {
	if c.All || lines <= maxRecentLines {
		return 0
	}
	fmt.Fprintf(out, "the last %d of %d; --all lists the others\n", maxRecentLines, lines)
	return lines - maxRecentLines
}

// printLocalEvaluations prints how good released models are on the node's own rows, and which it
// does not serve.
func printLocalEvaluations(t *cli.Terminal, all []node.LocalEvaluation) {
	for _, w := range all {
		if w.Others != nil {
			fmt.Fprintln(t.Out, w)
		}
		if w.Later != nil {
			fmt.Fprintf(t.Out, "%s: %s\n", w.Model, w.Later)
		} else if w.Others != nil {
			fmt.Fprintf(t.Out, "%s: that is provisional: validation rows may have helped to choose "+
				"these models, and rows that arrive later will test them\n", w.Model)
		}
		if w.Unjudged != "" {
			fmt.Fprintf(t.Out, "takes releases of %s without comparing them: %s\n", w.Model, w.Unjudged)
		}
		if w.Refused != nil {
			fmt.Fprintf(t.Out, "does not serve release %d of %s: %s\n", w.Refused.Release, w.Model,
				w.Refused.Reason)
		}
	}
}

// printSpent says what private jobs have cost, and what that figure does not cover.
func printSpent(t *cli.Terminal, p *node.Spent) {
	if p.Standing != nil && slices.ContainsFunc(p.Standing.Holds, isLost) {
		fmt.Fprint(t.Out, "has spent an unknown epsilon")
		if p.Epsilon > 0 {
			fmt.Fprintf(t.Out, ", at least %.2f at delta %v", p.Epsilon, p.Delta)
		}
	} else {
		fmt.Fprintf(t.Out, "has spent epsilon %.2f at delta %v in %s", p.Epsilon, p.Delta,
			format.Count(p.Jobs, "private job"))
	}
	if p.HonestPeers > 0 {
		fmt.Fprintf(t.Out, ", and %.2f if its pinned peers are honest", p.HonestPeers)
	}
	if p.Policy.Epsilon > 0 {
		fmt.Fprintf(t.Out, "; its policy allows %v", p.Policy.Epsilon)
		if p.Policy.Noise == mechanism.SharedNoise {
			fmt.Fprint(t.Out, " with honest peers")
		}
	}
	if p.Unprotected > 0 {
		fmt.Fprintf(t.Out, "; this does not cover %s without protection",
			format.Count(p.Unprotected, "job"))
	}
	if p.Queries > 0 {
		fmt.Fprintf(t.Out, "; no epsilon covers its exact answers to %s",
			format.Plural(fmt.Sprint(p.Queries), "query", "queries"))
	}
	if p.OtherUnit > 0 {
		fmt.Fprintf(t.Out, "; this is no bound for one %s, because %s protected another or an "+
			"unknown unit",
			cmp.Or(p.Policy.User, "row"), format.Count(p.OtherUnit, "job"))
	}
	fmt.Fprintln(t.Out)
	if d := p.Days; d != nil {
		last := d.Periods[len(d.Periods)-1]
		fmt.Fprintf(t.Out, "that is the most for the rows of one day: those of %s have spent %.2f, and "+
			"later ones start at %.2f; -o json lists all days\n", last.Last, last.Epsilon, d.NewRows)
	}
	view.WarnIfWeak(t.Err, p.Epsilon, p.Delta)
}

func isLost(h node.Hold) bool { return h.Lost }
