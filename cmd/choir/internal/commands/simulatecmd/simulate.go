// Package simulatecmd implements `choir simulate`, which lists and runs experiments, runs parameter
// sweeps, reports their results, and replays historical data through a recurring job.
package simulatecmd

// Command groups the subcommands of `choir simulate`.
type Command struct {
	Run    runCommand    `cmd:"" help:"Run an experiment."`
	List   listCommand   `cmd:"" help:"List the built-in experiments."`
	Show   showCommand   `cmd:"" help:"Print a built-in experiment as YAML."`
	Sweep  sweepCommand  `cmd:"" help:"Run experiments over a grid of settings and seeds."`
	Report reportCommand `cmd:"" help:"Compare the results of runs."`
	Replay replayCommand `cmd:"" help:"Backtest a recurring job on historical data."`
}
