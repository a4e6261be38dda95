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
	Job string `arg:"" help:"A job's file, or an experiment's name or file." placeholder:"JOB"`
	cli.OutputFlag
	Data    string    `help:"Public or made-up rows of the job's schema, as many as all nodes have." placeholder:"FILE" type:"path"`
	Nodes   int       `help:"Number of nodes that share the rows. Default: as in choir simulate." placeholder:"N"`
	Epsilon []float64 `default:"0.5,1,2,3,5,8" help:"Epsilons to try."`
	Seed    uint64    `default:"0" help:"Random seed."`
}

// Help is the text of --help.
func (planCommand) Help() string {
	return `Simulates a job at each epsilon and without privacy, and draws how good the models are.
All other settings stay as they are; without local.learning_rate, each run takes one that suits it.
Choosing settings on private rows spends privacy that no ledger counts, so use public or made-up rows.

Example: choir privacy plan job.yaml --data public.csv --nodes 9 --epsilon 1,3,8`
}

// plannedRun is how good a job is at one epsilon.
type plannedRun struct {
	Epsilon         float64            `json:"epsilon,omitempty"` // 0: no privacy
	NoiseMultiplier float64            `json:"noise_multiplier"`
	Figures         map[string]float64 `json:"figures"` // nil if training diverged
	Decides         string             `json:"-"`
	// with shared noise, the epsilon if no peer is honest
	Alone float64 `json:"epsilon_without_honest_peers,omitempty"`
}

// Run simulates the job at each epsilon.
func (c *planCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if slices.ContainsFunc(c.Epsilon, func(e float64) bool { return !(e > 0) }) {
		return usererr.Usage(fmt.Sprintf("--epsilon is %v, want numbers above 0", c.Epsilon), "")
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

// experimentOfJob returns the job as an experiment: on --data, or on built-in rows of its schema.
func (c *planCommand) experimentOfJob(
	cfg simulate.RunConfig, stderr io.Writer,
) (x simulate.Experiment, err error) {
	file, err := jobfile.Read(c.Job, jobfile.Overrides{}, io.Discard)
	if err != nil {
		return x, err
	}
	d, err := job.FromSpec(file.Spec)
	if err != nil {
		return x, err
	}
	named := file.AsWritten()
	if named.HasDefaultSettings() && named.Recommend == "" {
		d.Settings, d.Rounds = named.Settings, named.Rounds // defaults differ with and without privacy
	}
	d.Strategy = named.Strategy
	d.StopEarly, d.Release = job.StopEarly{}, "" // private runs evaluate nothing
	d.ToExperiment(&x)
	if d.Window != "" {
		declared := jobspec.Declare(file.Spec)
		x.Privacy.Window, x.Rounds = declared.Privacy.Window, int(declared.RoundsOfRow(file.Spec))
		if x.Local.Optimiser == (model.Optimiser{}) { // the job's default suits only its own epsilon
			x.Local.LearningRate = named.Local.LearningRate
		}
		fmt.Fprintf(stderr, "choir: note: %s\nchoir: note: simulating the %d rounds that read one row, "+
			"with the data as one window; the noise is that of each run\n", file.WindowNote(), x.Rounds)
	}
	x.Cohort.Nodes = int(file.Spec.Goal)
	if c.Data != "" {
		x.Data.Schema = file.SchemaFile
		return x, nil
	}
	for _, x.Data.Name = range []string{"shoppers", "shop"} {
		d, err := cfg.Loader.Load(x.Data, cfg.Seed)
		if err != nil || bytes.Equal(d.Schema.Encode(), file.Spec.Schema) {
			return x, err
		}
	}
	return x, usererr.Usage("there are no rows to simulate job "+x.Name+" on",
		"give public or made-up rows of its schema with --data FILE")
}

// withEpsilon returns the experiment with another epsilon; 0: without privacy.
func withEpsilon(x simulate.Experiment, epsilon float64) simulate.Experiment {
	if x.Privacy.Protects() != (epsilon > 0) {
		x.Privacy, x.Local.Epochs, x.Local.Batch = fedavg.Privacy{}, 0, 0
	}
	p := &x.Privacy
	if epsilon > 0 {
		p.Protect, p.Epsilon, p.NoiseMultiplier, p.StatisticsNoise = fedavg.ProtectExample, epsilon, 0, 0
	}
	return x
}

// drawPlan prints the deciding figure of each run with a bar, from its least to its largest value.
func drawPlan(w io.Writer, runs []plannedRun) error {
	key, low, high := "", math.Inf(1), math.Inf(-1)
	for _, r := range runs {
		if r.Figures != nil {
			key, low, high = r.Decides, min(low, r.Figures[r.Decides]), max(high, r.Figures[r.Decides])
		}
	}
	table := cli.NewTable("EPSILON", "NOISE", strings.ToUpper(key), "LEAST TO MOST")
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
