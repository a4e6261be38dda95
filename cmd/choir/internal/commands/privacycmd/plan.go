package privacycmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/simulate"
)

// planCommand is `choir privacy plan`.
type planCommand struct {
	Job string `arg:"" help:"A job file, or the name or file of an experiment." placeholder:"JOB"`
	cli.OutputFlag
	Data    string    `help:"Public or synthetic rows in the job's schema. Use about as many rows as all nodes have in total." placeholder:"FILE" type:"path"`
	Nodes   int       `help:"Number of nodes to partition the rows among. Default: the same as in choir simulate." placeholder:"N"`
	Epsilon []float64 `default:"0.5,1,2,3,5,8" help:"Epsilons to try."`
	Seed    uint64    `default:"0" help:"Random seed."`
}

// Help returns the detailed text for --help.
func (planCommand) Help() string {
	return `Simulates a job at each epsilon and without differential privacy, and charts the models'
quality. All other settings stay the same. If local.learning_rate is not set, each run uses a rate
that suits its epsilon. Tuning settings on private rows causes privacy loss that no ledger records,
so use public or synthetic rows.

Example: choir privacy plan job.yaml --data public.csv --nodes 9 --epsilon 1,3,8`
}

// plannedRun holds the result of simulating a job at one epsilon.
type plannedRun struct {
	Epsilon         float64            `json:"epsilon,omitempty"` // 0 means no differential privacy
	NoiseMultiplier float64            `json:"noise_multiplier"`
	Figures         map[string]float64 `json:"figures"` // nil if training diverged
	Decides         string             `json:"-"`
	// `Alone` is the epsilon that is guaranteed even if no other node adds its share of the privacy
	// noise. It is set only for jobs in which the nodes share the task of adding noise.
	Alone float64 `json:"epsilon_without_honest_peers,omitempty"`
}

// Run simulates the job at each epsilon.
func (c *planCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if slices.ContainsFunc(c.Epsilon, func(e float64) bool { return !(e > 0) }) {
		return usererr.Usage(fmt.Sprintf("--epsilon is %v; expected numbers above 0", c.Epsilon), "")
	}
	cfg := simulate.RunConfig{Seed: c.Seed, Loader: &experimentfile.NewLoader(ctx, t).Loader}
	x, err := experimentfile.Flags{Experiment: c.Job}.Read()
	if err != nil && cli.Exists(c.Job) {
		x, err = c.experimentOfJob(cfg, t.Err)
	}
	if err != nil {
		return err
	}
	x.Data.Path, x.Partition.Nodes = cmp.Or(c.Data, x.Data.Path), cmp.Or(c.Nodes, x.Partition.Nodes)
	var runs []plannedRun
	statusLine := cli.NewStatusLine(t.Err)
	for i, epsilon := range append(slices.Sorted(slices.Values(c.Epsilon)), 0) {
		statusLine.Show(int64(i), int64(len(c.Epsilon)+1), "simulating")
		r, err := simulate.Run(ctx, withEpsilon(x, epsilon), cfg)
		if err != nil && (r == nil || !errors.Is(err, model.ErrDiverged)) {
			statusLine.Finish()
			return err
		}
		p := cmp.Or(r.Privacy, &simulate.PrivacySpent{})
		runs = append(runs, plannedRun{epsilon, p.NoiseMultiplier, r.Figures, r.Decides, p.Alone})
	}
	statusLine.Finish()
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"runs": runs})
	}
	return drawPlan(t.Out, runs)
}

// experimentOfJob converts the job file to an experiment. The experiment uses --data, or else a
// built-in data set with the job's schema.
func (c *planCommand) experimentOfJob(
	cfg simulate.RunConfig, stderr io.Writer,
) (x simulate.Experiment, err error) {
	file, err := jobfile.Read(c.Job, jobfile.Overrides{}, io.Discard)
	if err != nil {
		return x, err
	}
	if err := file.CheckUser(); err != nil {
		return x, err
	}
	d, err := job.FromSpec(file.Spec)
	if err != nil {
		return x, err
	}
	named := file.AsWritten()
	if named.HasDefaultSettings() && named.Recommend == "" {
		// The job file has no training settings, so defaults were filled in for the job's epsilon.
		// Remove them, so that each simulated run gets the defaults for its own epsilon.
		d.Settings, d.Rounds = named.Settings, named.Rounds
	}
	d.Strategy = named.Strategy
	// Turn off early stopping and the choice of the best model. Both need evaluation, which private
	// jobs do not do.
	d.StopEarly, d.Release = job.StopEarly{}, ""
	d.ToExperiment(&x)
	if d.Window != "" {
		declared := jobspec.Declare(file.Spec)
		x.Privacy.Window, x.Rounds = declared.Privacy.Window, int(declared.RoundsOfRow(file.Spec))
		// The job's default learning rate was chosen for the job's own epsilon, but the simulated
		// runs use other epsilons. Keep the rate only if the job file sets it explicitly. Otherwise
		// each run picks a default for its own epsilon.
		if x.Local.Optimiser == (model.Optimiser{}) {
			x.Local.LearningRate = named.Local.LearningRate
		}
		fmt.Fprintf(stderr, "choir: note: %s\nchoir: note: the job uses each row in at most %d rounds, "+
			"so the simulation runs that number of rounds. It treats all the data as one window. The "+
			"noise shown applies to each run\n",
			file.WindowNote(), x.Rounds)
	}
	x.Cohort.Nodes = int(file.Spec.Goal)
	if c.Data != "" {
		x.Data.Schema = file.SchemaFile
		return x, nil
	}
	for _, x.Data.Name = range []string{"shoppers", "shop"} {
		d, err := cfg.Loader.Load(x.DataToLoad(), cfg.Seed)
		if err != nil || bytes.Equal(d.Schema.Encode(), file.Spec.Schema) {
			return x, err
		}
	}
	return x, usererr.Usage("no data is available to simulate job "+x.Name+" with",
		"pass public or synthetic rows in the job's schema with --data FILE")
}

// withEpsilon returns a copy of the experiment with a different epsilon. An epsilon of 0 turns off
// differential privacy.
func withEpsilon(x simulate.Experiment, epsilon float64) simulate.Experiment {
	if x.Privacy.Protects() != (epsilon > 0) {
		x.Privacy, x.Local.Epochs, x.Local.Steps, x.Local.Batch = fedavg.Privacy{}, 0, 0, 0
	}
	p := &x.Privacy
	if epsilon > 0 {
		p.Protect, p.Epsilon, p.NoiseMultiplier, p.StatisticsNoise = fedavg.ProtectExample, epsilon, 0, 0
		if x.Population != "" {
			p.Protect = fedavg.ProtectNode
		}
	}
	return x
}

// drawPlan prints each run's primary metric with a bar. The bars are scaled from the lowest to the
// highest value among the runs.
func drawPlan(w io.Writer, runs []plannedRun) error {
	key, low, high := "", math.Inf(1), math.Inf(-1)
	for _, r := range runs {
		if r.Figures != nil {
			key, low, high = r.Decides, min(low, r.Figures[r.Decides]), max(high, r.Figures[r.Decides])
		}
	}
	table := cli.NewTable("EPSILON", "NOISE", strings.ToUpper(key), "LOW TO HIGH")
	for _, r := range runs {
		epsilon, metric, bar := fmt.Sprint(r.Epsilon), "diverged", ""
		if r.Epsilon == 0 {
			epsilon = "no privacy"
		} else if r.Alone > 0 {
			epsilon += fmt.Sprintf(" (%.2f without honest peers)", math.Ceil(r.Alone*100)/100)
		}
		if v, ok := r.Figures[key]; ok {
			metric, bar = format.Metric(v), strings.Repeat("#", 1+int(39*(v-low)/(high-low+1e-12)))
		}
		table.Add(epsilon, fmt.Sprint(r.NoiseMultiplier), metric, bar)
	}
	if err := table.Print(w, ""); err != nil {
		return err
	}
	var ratios []string
	for _, r := range runs {
		if ratio, ok := r.Figures[eval.MeanRatioKey]; ok {
			ratios = append(ratios, fmt.Sprintf("%s at epsilon %v", format.Metric(ratio), r.Epsilon))
		}
	}
	if ratios != nil {
		fmt.Fprintf(w, "\n%s: %s\n", eval.MeanRatioTitle, strings.Join(ratios, ", "))
	}
	return nil
}
