package fedavg

import "fmt"

// FLTrust compares each vector with an update that the server made from examples it trusts. A
// vector is scaled to the trusted one's norm and weighted by the cosine of the angle between them,
// or 0 if that is negative (Cao et al. 2021, "FLTrust: Byzantine-robust Federated Learning via
// Trust Bootstrapping", §IV). If every weight is 0, the model does not move. It withstands any
// number of liars. Weights of nodes are ignored.
type FLTrust struct{}

// Check implements Rule.
func (FLTrust) Check(updates int) error { return checkMinUpdates("fltrust", 0, updates, majority) }

// Needs implements Rule.
func (FLTrust) Needs() RuleNeeds { return RuleNeeds{Trusted: true} }

// Combine implements Rule.
func (FLTrust) Combine(c *Combination) error {
	if len(c.Trusted) != len(c.Out) {
		return fmt.Errorf("the trusted update has %d coordinates, want %d", len(c.Trusted), len(c.Out))
	}
	own := norm(c.Trusted)
	shares, total := make([]float64, len(c.Vectors)), 0.
	for i, v := range c.Vectors {
		n, d := norm(v), dot(v, c.Trusted)
		if d <= 0 || n == 0 {
			continue
		}
		trust := d / float64(n*own)
		shares[i] = float64(trust*own) / n
		total += trust
	}
	if total == 0 {
		return nil
	}
	for i := range shares {
		shares[i] /= total
	}
	addWeighted(c.Vectors, shares, c.Out)
	return nil
}
