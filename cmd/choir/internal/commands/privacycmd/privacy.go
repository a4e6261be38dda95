// Package privacycmd is `choir privacy`: it computes, plans and audits differential privacy, and
// orders erasures across the fleet.
package privacycmd

// Command is `choir privacy`.
type Command struct {
	Epsilon epsilonCommand `cmd:"" help:"Compute the epsilon of a noise multiplier."`
	Noise   noiseCommand   `cmd:"" help:"Compute the noise multiplier that keeps an epsilon."`
	Plan    planCommand    `cmd:"" help:"Draw how good a job's model is at several epsilons."`
	Audit   auditCommand   `cmd:"" help:"Attack a private run with canaries, and measure its epsilon."`

	Erase    eraseCommand    `cmd:"" help:"Order nodes to erase a customer (officers only)."`
	Erasures erasuresCommand `cmd:"" help:"List ordered erasures, and the nodes that are outstanding."`
}
