package fedavg

import "fmt"

// flTrust compares each vector with a trusted update that the server computes from its own
// examples. It scales each vector to the trusted update's norm and weights it by their cosine
// similarity, or by 0 if the similarity is negative (Cao et al. 2021, "FLTrust: Byzantine-robust
// Federated Learning via Trust Bootstrapping", §IV). If every weight is 0, the model does not
// change. FLTrust tolerates any number of Byzantine nodes. The weights that nodes report are
// ignored.
type flTrust struct{}

// Check implements Rule.
func (flTrust) Check(updates int) error { return checkMinUpdates("fltrust", 0, updates, majority) }

// Needs implements Rule.
func (flTrust) Needs() RuleNeeds { return RuleNeeds{Trusted: true} }

// Combine implements Rule.
func (flTrust) Combine(c *Combination) error {
	if len(c.Trusted) != len(c.Out) {
		return fmt.Errorf("the trusted update has %d coordinates; expected %d",
			len(c.Trusted), len(c.Out))
	}
	own := c.trustedNorm()
	shares, total := make([]float64, len(c.Vectors)), 0.
	for i := range shares {
		n, d := c.norm(i), c.dotTrusted(i)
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
	c.addWeighted(shares)
	return nil
}
