// Package coordinatorcmd implements `choir coordinator`, which creates or joins a federation and
// then runs a coordinator until it receives a stop signal.
package coordinatorcmd

// Command implements `choir coordinator`.
type Command struct {
	Run    runCommand    `cmd:"" default:"withargs" help:"Run a coordinator: create a federation, join one, or restart."`
	Ready  readyCommand  `cmd:"" help:"Check whether the coordinator is ready, for readiness probes."`
	Reseal resealCommand `cmd:"" help:"Change how the coordinator's keys are encrypted."`
}
