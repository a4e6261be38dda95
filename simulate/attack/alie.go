package attack

import "math"

// ALIE ("a little is enough") is an attack that sends the mean minus a few standard deviations in
// each coordinate (Baruch et al. 2019, "A Little Is Enough: Circumventing Defenses For Distributed
// Learning", Algorithm 3). The shift is so small that some honest updates are further from the
// mean, and the Byzantine nodes form a majority with those updates.
//
// As in the paper, the adversary knows only the Byzantine nodes' own honest updates, and estimates
// the mean and standard deviation from them. With a single Byzantine node the deviation is zero, so
// the node sends its update unchanged.
type ALIE struct {
	Honest
	// Deviations is the number of standard deviations to subtract (z in the paper). 0 selects the
	// paper's z_max, which depends on the number of Byzantine nodes.
	Deviations float64
}

// Forge implements Attack.
func (a ALIE) Forge(r *Round) {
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

// maxZ returns the paper's z_max, the shift in standard deviations, for n updates of which m are
// Byzantine.
//
// The Byzantine nodes need s = ⌊n/2+1⌋-m honest updates to form a majority. If the honest updates
// are normally distributed, s of them lie at least z_max from the mean on one side: φ(z_max) =
// (n-m-s)/(n-m), where φ is the normal distribution function. maxZ returns 0 if the Byzantine nodes
// are already a majority.
func maxZ(n, m int) float64 {
	honest := float64(n - m)
	share := (honest - float64(n/2+1-m)) / honest
	if !(share > 0 && share < 1) {
		return 0
	}
	return max(math.Sqrt2*math.Erfinv(2*share-1), 0)
}
