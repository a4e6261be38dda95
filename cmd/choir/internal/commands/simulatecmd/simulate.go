// Package simulatecmd is `choir simulate`: it lists and runs experiments, sweeps over their
// settings, reports the results, and replays dated files.
package simulatecmd

// Command is `choir simulate`.
type Command struct {
	Run    runCommand    `cmd:"" help:"Run an experiment."`
	List   listCommand   `cmd:"" help:"List the built-in experiments."`
	Show   showCommand   `cmd:"" help:"Print a built-in experiment as a file."`
	Sweep  sweepCommand  `cmd:"" help:"Run experiments with several values and seeds."`
	Report reportCommand `cmd:"" help:"Compare the results of runs."`
	Replay replayCommand `cmd:"" help:"Play a dated file through a recurring job, period by period."`
}
