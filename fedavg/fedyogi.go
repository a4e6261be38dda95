package fedavg

// fedYogi is the FedOpt variant in which v moves towards Δ² by a fraction of Δ², rather than by a
// fraction of the difference: v ← v − (1−β₂)·Δ²·sign(v − Δ²) (Reddi et al. 2021, Algorithm 2).
type fedYogi struct {
	FedOpt
	Beta2 float64 // β₂, the decay rate of the second moment, in [0, 1)
}

// Server implements Strategy.
func (f fedYogi) Server(r *Round) error {
	f.step(r, func(v, square float64) float64 {
		switch part := float64((1 - f.Beta2) * square); {
		case v > square:
			return v - part
		case v < square:
			return v + part
		}
		return v
	})
	return nil
}
