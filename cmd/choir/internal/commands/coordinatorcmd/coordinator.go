// Package coordinatorcmd is `choir coordinator`: it founds or joins a federation, and runs a
// coordinator until a signal stops it.
package coordinatorcmd

// Command is `choir coordinator`.
type Command struct {
	Run    runCommand    `cmd:"" default:"withargs" help:"Run a coordinator: found a federation, join one, or continue."`
	Ready  readyCommand  `cmd:"" help:"Check whether the coordinator is ready, for probes."`
	Reseal resealCommand `cmd:"" help:"Seal the coordinator's keys in another way."`
}
