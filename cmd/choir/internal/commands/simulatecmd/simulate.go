// Package simulatecmd is `choir simulate`: it lists and runs experiments, sweeps over their
// settings, and reports the results.
package simulatecmd

// Command is `choir simulate`.
type Command struct {
	Run    runCommand    `cmd:"" help:"Run an experiment."`
	List   listCommand   `cmd:"" help:"List the built-in experiments."`
	Show   showCommand   `cmd:"" help:"Print a built-in experiment as a file."`
	Sweep  sweepCommand  `cmd:"" help:"Run experiments with several values and seeds."`
	Report reportCommand `cmd:"" help:"Compare the results of runs."`
}
