package attack

import "math"

// ALIE ("a little is enough") sends the mean minus a few standard deviations in each coordinate.
// The deviation is so small that some honest updates are further from the mean, and together with
// these the liars form a majority (Baruch et al. 2019, "A Little Is Enough: Circumventing Defenses
// For Distributed Learning", Algorithm 3). Like the paper's adversary, it knows only the liars' own
// honest updates, and takes mean and deviation from them. A single liar has no deviation and sends
// its own update.
type ALIE struct {
	Honest
	Deviations float64 // z; 0: the paper's z_max, which follows from the number of liars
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

// maxZ is z_max for n updates of which m lie. With s = ⌊n/2+1⌋-m honest updates the liars
// have a majority, and in a normal distribution s updates are at least z_max from the mean: φ(z) =
// (n-m-s)/(n-m). It is 0 if the liars have a majority by themselves.
func maxZ(n, m int) float64 {
	honest := float64(n - m)
	share := (honest - float64(n/2+1-m)) / honest
	if !(share > 0 && share < 1) {
		return 0
	}
	return max(math.Sqrt2*math.Erfinv(2*share-1), 0)
}
