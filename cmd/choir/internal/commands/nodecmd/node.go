// Package nodecmd implements `choir node`, which enrols and runs an edge node, shows its status,
// and withdraws it from its federation. [Command] defines the subcommands. The commands that manage
// a node's rows are in package datacmd.
package nodecmd

// Command is `choir node`.
type Command struct {
	Run    runCommand    `cmd:"" default:"withargs" help:"Run an edge node, first enrolling it if a token is given."`
	Status statusCommand `cmd:"" help:"Show the node's status and what it has sent."`
	Ready  readyCommand  `cmd:"" help:"Check whether the node is ready (for health probes)."`
	Reseal resealCommand `cmd:"" help:"Change how the node's keys are encrypted."`
	Head   headCommand   `cmd:"" help:"Save the newest signed audit log head that the node has seen."`

	Compare compareCommand `cmd:"" help:"Check whether the federated model beats training on this node alone."`

	Retire  retireCommand  `cmd:"" help:"Hand the privacy ledger over to a new node, and stop joining private jobs."`
	Succeed succeedCommand `cmd:"" help:"After restoring another node's backup, take over that node's privacy spending."`

	Fingerprint fingerprintCommand `cmd:"" help:"Print the fingerprint that other nodes use to pin this node."`
	Erasures    erasuresCommand    `cmd:"" help:"List or cancel the erasures that officers have ordered on this node."`
	Leave       leaveCommand       `cmd:"" help:"Leave the federation permanently, and destroy rows, models and keys."`
}
