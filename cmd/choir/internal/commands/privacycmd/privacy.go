// Package privacycmd implements `choir privacy`, which computes, plans and audits differential
// privacy guarantees, and orders nodes to erase a customer. [Command] defines the subcommands.
package privacycmd

// Command is `choir privacy`.
type Command struct {
	Epsilon epsilonCommand `cmd:"" help:"Compute the epsilon for a noise multiplier."`
	Noise   noiseCommand   `cmd:"" help:"Compute the noise multiplier for a target epsilon."`
	Plan    planCommand    `cmd:"" help:"Chart a job's model quality at several epsilons."`
	Audit   auditCommand   `cmd:"" help:"Attack a private training run to get a lower bound on its epsilon."`

	Erase    eraseCommand    `cmd:"" help:"Order nodes to erase a customer or a device (officers only)."`
	Erasures erasuresCommand `cmd:"" help:"List erasure orders and the nodes that have not completed them."`
	Close    closeCommand    `cmd:"" help:"Close the erasures of a lost machine or departed device as unverified (officers only)."`
}
