package fedavg

// stepBlock is how many parameters the server moves at a time, if its strategy allows that.
const stepBlock = 1 << 12

// serverStep gives the round its means, and calls the strategy's Server. An integer of the i-th
// mean stands for step(i). memory belongs to the rule.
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

// stepsInBlocks reports whether the server needs no mean of the whole model: each coordinate of the
// next model and of the state follows from the same coordinate of the sum. It lists types, because
// a method would also pass to a user's strategy that embeds one of them and has its own Server.
func (a *Algorithm) stepsInBlocks() bool {
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedProx, FedPer, Scaffold, FedNova, FedAvgM, FedAdagrad, FedAdam, FedYogi,
		FedDyn, QFedAvg:
		return a.Rule == nil
	}
	return false
}

// serverStepByBlock is serverStep for one block of the round after the other.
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
