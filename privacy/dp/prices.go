package dp

import "choir.example/internal/seam/mechanism"

// Prices returns what a node pays in a job with these settings, a fedavg.Privacy: once for its
// noised count and statistics, and for each training round. Audits recompute them, so they must
// never rise for the same settings.
func Prices(p mechanism.Privacy) (entry, round Price) {
	return Gaussian(mechanism.CountNoise, 1).Add(Gaussian(p.StatisticsNoise, 1)),
		Gaussian(p.NoiseMultiplier, p.SampleRate).Times(int64(p.Steps))
}
