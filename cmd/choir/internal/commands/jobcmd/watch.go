package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/mlflow"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/eval/review"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// WatchCommand implements `choir job watch`. The `choir model push` command also uses it, to follow
// the job that it submits.
type WatchCommand struct {
	client.ContextFlag
	cli.OutputFlag
	mlflow.Flag
	Name string `arg:"" help:"The job's name." identifier:""`
}

// Help returns the detailed text for --help.
func (WatchCommand) Help() string {
	return `Prints the job's state, what it is waiting for, and a line for each round that closes or is
abandoned. With -o json, it prints the whole job on one line whenever the job changes. If a
coordinator fails, the command switches to another one. At the end it prints the release's quality
and baseline; choir model show has the other metrics and variants.

The exit code is 0 if the job finished, and 1 if the job failed, was stopped, or did not publish an
expected release. For a recurring job (one that sets every), the command keeps waiting between runs
and reports each release.

When a round takes more than five seconds, the command lists the slow nodes and their progress. For
a round with secure aggregation, it shows the groups, thresholds, survivors and current step. It
warns once if the job's compression clips much of the updates or rounds them to zero.

Example: choir job watch purchase`
}

// Run follows a job.
func (c *WatchCommand) Run(ctx context.Context, t *cli.Terminal) error {
	server, err := c.Server()
	if err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	track := tracker{server: server, stderr: t.Err, cluster: f.Cluster, root: f.Root}
	defer track.end()
	w := watcher{out: t.Out, printed: map[[2]uint64]bool{}}
	defer w.progress.stop()
	terms := termsCache{fetch: func(ctx context.Context) (*choirv1.JobStatus, error) {
		return f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
	}}
	var v jobView
	err = watchJob(ctx, f, c.Name, func(s *choirv1.JobStatus) error {
		// Fetch the job terms only if an MLflow server is configured. They are needed only to log
		// the configured number of rounds there.
		if server != nil {
			terms.addTo(ctx, s)
		}
		track.reportStatus(s)
		v = newJobView(s)
		if v.State != state.JobRunning { // an overview is too expensive for every round
			v = liveJobView(ctx, f, s)
		}
		if c.JSON() {
			return cli.PrintJSON(t.Out, v)
		}
		v.address(s, f.Reader)
		return cmp.Or(w.print(v), w.printStragglers(v, time.Now()))
	})
	if err != nil {
		return err
	}
	if !c.JSON() {
		fmt.Fprintf(t.Out, "%s: %s after round %d%s%s\n", v.Name, v.State, v.Round,
			parenthesized(v.Reason),
			v.releaseText())
		for _, line := range v.endText() {
			fmt.Fprintf(t.Out, "%s: %s\n", v.Name, line)
		}
		if v.Epsilon > 0 {
			fmt.Fprintf(t.Out, "%s: %s\n", v.Name, v.epsilonText())
		}
		for _, line := range slices.Concat(v.Standing.Brief(), v.qualityText(), v.variantsText()) {
			fmt.Fprintf(t.Out, "%s: %s\n", v.Name, line)
		}
	}
	switch {
	case v.State != "finished":
		return usererr.WithHint(fmt.Errorf("job %s: %s%s", v.Name, v.State, parenthesized(v.Reason)),
			v.failureHint())
	case v.Held > 0:
		return fmt.Errorf("job %s: %s", v.Name, v.Reason)
	case len(v.Variants) > 0 && !view.AnyPublished(v.Variants):
		return usererr.WithHint(fmt.Errorf("job %s: %s", v.Name, v.Reason),
			view.WithheldHint(v.Name, v.Variants))
	}
	return nil
}

// watcher prints what has changed in a job since the last status.
type watcher struct {
	out               io.Writer
	state             string // last printed state
	printed           map[[2]uint64]bool
	excluded          map[excludedNode]bool // excluded nodes that were already reported
	stragglerLines    []string              // last printed lines about slow nodes
	stragglersPrinted time.Time
	warned            bool     // whether a quantisationWarning has been printed
	backtesting       bool     // whether the previous status had the note on a backtest
	release           uint64   // the job's release in the previous status
	justPublished     bool     // whether that release is new, and its metrics are not printed yet
	progress          throttle // lines about a round that admits devices
}

// print prints the job's state and any finished attempts that have not been printed yet.
func (w *watcher) print(v jobView) error {
	if !v.admitting {
		w.progress.stop()
	}
	w.progress.mu.Lock()
	defer w.progress.mu.Unlock()
	backtesting := slices.Contains(v.Notes, review.Backtesting)
	if backtesting && !w.backtesting {
		if _, err := fmt.Fprintf(w.out, "%s: %s\n", v.Name, review.Backtesting); err != nil {
			return err
		}
	}
	w.backtesting = backtesting
	for _, r := range v.Rounds {
		key := [2]uint64{r.Round, uint64(r.Attempt)}
		if w.printed[key] || r.State != "closed" && r.State != "abandoned" {
			continue
		}
		w.printed[key] = true
		line := fmt.Sprintf("%s: round %d (%s) %s: %d of %d updates", v.Name, r.Round, r.Kind,
			r.Masking.State(r.State), r.Accepted, r.Invited)
		if r.Rejected > 0 {
			line += fmt.Sprintf(", %d rejected", r.Rejected)
		}
		if f := r.Metrics.First(); f != nil {
			rows := "pooled validation"
			if r.hasMetricsWithinNodes() {
				rows = "validation"
			}
			line += fmt.Sprintf(", %s %s %s before the round", rows, f.Title, metricfmt.Text(f))
		}
		if text := r.Metrics.OfTrainers(); text != "" {
			line += "; trainers: " + text
		}
		if text := r.Masking.Summary(); text != "" {
			line += "; " + text
		}
		line += parenthesized(r.Reason)
		if warning := r.quantisationWarning(); warning != "" && !w.warned {
			line, w.warned = fmt.Sprintf("%s\n%s: %s", line, v.Name, warning), true
		}
		if _, err := fmt.Fprintln(w.out, line); err != nil {
			return err
		}
	}
	for _, n := range v.LeftOut {
		if w.excluded[n] {
			continue
		}
		if w.excluded == nil {
			w.excluded = map[excludedNode]bool{}
		}
		w.excluded[n] = true
		if _, err := fmt.Fprintf(w.out, "%s: %s is excluded: %s\n", v.Name, n.Node,
			n.Reason); err != nil {
			return err
		}
	}
	if slices.Contains([]string{"finished", "failed", "stopped"}, v.State) {
		// The job has ended. Its final state is not printed here, because WatchCommand.Run prints
		// it.
		return nil
	}
	if w.state != "" && v.Release > w.release {
		w.justPublished = true
		if _, err := fmt.Fprintf(w.out, "%s: published release %d\n", v.Name, v.Release); err != nil {
			return err
		}
	}
	w.release = v.Release
	stateText := v.State + parenthesized(v.Reason)
	if stateText == w.state {
		return nil
	}
	w.state = stateText
	if v.admitting && w.progress.holds(w.out, v.Name+": "+stateText) {
		return nil
	}
	lines := []string{stateText}
	if v.State == state.JobResting {
		lines = slices.Concat(lines, v.Notes, w.releaseMetrics(v))
	} else if v.Reason != "" {
		lines = append(lines, v.stepText()...)
	}
	for _, line := range lines {
		if _, err := fmt.Fprintf(w.out, "%s: %s\n", v.Name, line); err != nil {
			return err
		}
	}
	return nil
}

// releaseMetrics returns the metrics of a resting job's release. They may predate the rounds above
// them, because a requested run has not started yet or because the last run published nothing.
func (w *watcher) releaseMetrics(v jobView) []string {
	lines := slices.Concat(v.Standing.Brief(), v.qualityText())
	if len(lines) > 0 && !w.justPublished {
		lines = slices.Insert(lines, 0, fmt.Sprintf(
			"the metrics below are those of release %d, from round %d; the job has published nothing since",
			v.Release, v.ReleasedRound))
	}
	w.justPublished = false
	return lines
}

// clippedShareThreshold determines when `choir job watch` warns about clipping. It warns if
// quantisation clips at least this fraction of the coordinates in a round's updates. Even this
// small fraction harms the model, because the clipped coordinates are the largest ones.
const clippedShareThreshold = .001

// quantisationWarning returns a warning if quantisation degraded the round's updates, and ""
// otherwise.
func (r roundView) quantisationWarning() string {
	switch {
	case r.Erased > 0:
		return "warning: " + r.zeroedText()
	case r.Cut >= clippedShareThreshold:
		return fmt.Sprintf("warning: in round %d, quantisation clipped %.3g %% of the updates' "+
			"coordinates; set a larger compression.range",
			r.Round, 100*r.Cut)
	}
	return ""
}

func (r roundView) zeroedText() string {
	return fmt.Sprintf("in round %d, quantisation rounded %.3g %% of the coordinates to zero in all "+
		"updates; set compression: {codec: adaptive}. Alternatively, use more bits, use a smaller "+
		"range, or set rounding: stochastic", r.Round, 100*r.Erased)
}

// watchJob passes every status of a job to the callback until the job ends. If a coordinator
// fails, watchJob switches to another one. It gives up after a minute without a response.
func watchJob(
	ctx context.Context, f *client.Federation, name string, each func(*choirv1.JobStatus) error,
) error {
	var last *choirv1.JobStatus
	lastStatusAt := time.Now()
	for {
		stream, err := jobwatch.Open(ctx, f.Operators(), name)
		for err == nil {
			var s *choirv1.JobStatus
			if s, err = stream.Recv(); err == nil {
				last, lastStatusAt = s, time.Now()
				if err := each(s); err != nil {
					return err
				}
			}
		}
		switch {
		case ctx.Err() != nil:
			return errors.New("interrupted; the job continues to run")
		case errors.Is(err, io.EOF) && last != nil:
			return nil
		case status.Code(err) != codes.Unavailable || last == nil ||
			time.Since(lastStatusAt) > time.Minute:
			return client.JobError(name, err)
		}
		f.Addresses = append(f.Addresses[1:], f.Addresses[0]) // try a different coordinator first
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}
