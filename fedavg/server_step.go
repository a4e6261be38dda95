package fedavg

// stepBlock is the number of parameters that the server updates at a time when it computes the next
// model block by block.
const stepBlock = 1 << 12

// serverStep computes the round's mean vectors and calls the strategy's Server method. `step(i)`
// returns the quantisation step size of the i-th vector. `memory` is the state of the robust
// aggregation rule.
func (a *Algorithm) serverStep(
	r *Round, c *Counted, each []Named, memory [][]float32, step func(i int) float64,
) error {
	if a.stepsInBlocks() {
		return a.serverStepByBlock(r, c.Sum, step)
	}
	for i := range c.Sum.Vectors {
		mean, err := a.combineVector(i, c, each, memory)
		if err != nil {
			return err
		}
		size := step(i)
		for k, v := range mean {
			mean[k] = float64(v * size)
		}
		r.means = append(r.means, mean)
	}
	return serverError(a.Strategy.Server(r))
}

// stepsInBlocks reports whether the server can compute the next model one block of parameters at a
// time. This requires each coordinate of the next model and of the server's state to depend only on
// the same coordinate of the sum.
//
// A type switch is safer here than a marker method. A custom strategy that embeds a built-in one
// would inherit the marker, even if it overrides the Server method.
func (a *Algorithm) stepsInBlocks() bool {
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedProx, fedPer, scaffold, fedNova, fedAvgM, fedAdagrad, fedAdam, fedYogi,
		fedDyn, qFedAvg:
		return a.Rule == nil
	}
	return false
}

// serverStepByBlock computes the next model one block of parameters at a time. For each block, it
// computes the weighted mean of the updates and calls the strategy's Server method.
func (a *Algorithm) serverStepByBlock(whole *Round, s *Sum, step func(int) float64) error {
	r, weight := *whole, float64(s.Weight)
	r.State = make([][]float32, len(whole.State))
	for range s.Vectors {
		r.means = append(r.means, make([]float64, min(stepBlock, len(whole.Global))))
	}
	for from := 0; from < len(whole.Global); from += stepBlock {
		to := min(from+stepBlock, len(whole.Global))
		r.Global, r.Next = whole.Global[from:to], whole.Next[from:to]
		for i, v := range whole.State {
			r.State[i] = v[from:to]
		}
		for i, sum := range s.Vectors {
			mean, size := r.means[i][:to-from], step(i)
			for k, v := range sum[from:to] {
				mean[k] = float64(float64(v) / weight * size)
			}
			r.means[i] = mean
		}
		if err := a.Strategy.Server(&r); err != nil {
			return serverError(err)
		}
	}
	return nil
}
