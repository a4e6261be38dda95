package training

import "testing"

func TestTheOfficersCapLimitsCentralJobs(t *testing.T) {
	b := newCentralTrainer(t, 20)
	b.Ledger.SetCap(5, b.settings.Privacy.Delta)
	b.do(b.deviceRound(1, 1))
	b.refuses(b.deviceRound(2, 1), "officer's cap of epsilon 5")
	b.Ledger.SetCap(8, b.settings.Privacy.Delta) // the job's own epsilon
	b.do(b.deviceRound(2, 1))
	b.do(b.deviceRound(2, 2))
}

func TestTheOfficersCapLimitsLocalNoise(t *testing.T) {
	b := newPrivateTrainer(t, 300, 1)
	b.Ledger.SetCap(.01, 1e-5)
	b.refuses(b.round(0, 1), "officer's cap")
	b.Ledger.SetCap(2.7, 1e-5)
	b.do(b.round(0, 1))
	b.do(b.round(1, 1))
	b.refuses(b.round(2, 1), "officer's cap of epsilon 2.7")
	b.Ledger.SetCap(0, 0)
	b.do(b.round(2, 1))
}
