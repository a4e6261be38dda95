package attack

import "math"

// alie ("a little is enough") is an attack that sends the mean minus a few standard deviations in
// each coordinate (Baruch et al. 2019, "A Little Is Enough: Circumventing Defenses For Distributed
// Learning", Algorithm 3). The shift is so small that some honest updates lie even further from the
// mean. Together with these, the Byzantine updates form a majority.
//
// As in the paper, the adversary estimates the mean and standard deviation only from the updates
// that its own nodes would have sent if they were honest. A single Byzantine node therefore
// estimates a deviation of zero, and sends its update unchanged.
type alie struct {
	Honest
	// Deviations is the number of standard deviations to subtract (z in the paper). 0 selects the
	// paper's z_max, which depends on the number of Byzantine nodes.
	Deviations float64
}

// Forge implements Attack.
func (a alie) Forge(r *Round) {
	z := a.Deviations
	if z == 0 {
		z = maxZ(len(r.Honest)+len(r.Own), len(r.Own))
	}
	mean := meanOf(r.Own)
	for k, m := range mean {
		var squares float64
		for _, v := range r.Own {
			d := float64(v[k]) - m
			squares += d * d
		}
		mean[k] = m - z*math.Sqrt(squares/float64(len(r.Own)))
	}
	r.sendAll(mean)
}

// maxZ returns the attack's shift in standard deviations (z_max in the paper), for n updates of
// which m are Byzantine. It returns 0 if the Byzantine nodes are already a majority.
//
// To form a majority, the Byzantine nodes need s = ⌊n/2+1⌋-m honest updates to lie further from the
// mean than the forged update. If honest updates are normally distributed, this gives φ(z_max) =
// (n-m-s)/(n-m), where φ is the normal distribution function.
func maxZ(n, m int) float64 {
	honest := float64(n - m)
	share := (honest - float64(n/2+1-m)) / honest
	if !(share > 0 && share < 1) {
		return 0
	}
	return max(math.Sqrt2*math.Erfinv(2*share-1), 0)
}
