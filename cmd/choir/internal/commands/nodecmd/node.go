// Package nodecmd is `choir node`: it enrols and runs an edge node, shows its status, and ends its
// membership. Package datacmd has the commands about its rows.
package nodecmd

// Command is `choir node`.
type Command struct {
	Run    runCommand    `cmd:"" default:"withargs" help:"Run an edge node: enrol it with a token, or continue."`
	Status statusCommand `cmd:"" help:"Show the node's status, and what left this machine."`
	Ready  readyCommand  `cmd:"" help:"Check whether the node is ready, for probes."`
	Reseal resealCommand `cmd:"" help:"Seal the node's keys in another way."`
	Head   headCommand   `cmd:"" help:"Write the signed head of the audit log that the node has seen."`

	Retire  retireCommand  `cmd:"" help:"Pass the privacy ledger to a new node, and end this one's private jobs."`
	Succeed succeedCommand `cmd:"" help:"Take over the privacy spending of the node whose rows were restored."`

	Fingerprint fingerprintCommand `cmd:"" help:"Print the line by which peers pin this node."`
	Erasures    erasuresCommand    `cmd:"" help:"List or cancel the erasures that officers have ordered here."`
	Leave       leaveCommand       `cmd:"" help:"Leave the federation for good, and destroy rows, models and keys."`
}
