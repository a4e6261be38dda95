package budget

import (
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

// A cost is a price against everybody, and if the peers that the owner trusts are honest.
type cost struct{ worstCase, honestPeers dp.Price }

func (c cost) add(d cost) cost {
	return cost{c.worstCase.Add(d.worstCase), c.honestPeers.Add(d.honestPeers)}
}

func (c cost) times(n int64) cost { return cost{c.worstCase.Times(n), c.honestPeers.Times(n)} }

// totals are a node's accounts against everybody, and if the peers that it trusts are honest.
type totals struct{ worstCase, honestPeers dp.Account }

// A charge is a price for the rows of some days.
type charge struct {
	days      dp.Window // zero: all rows
	price     cost
	remaining cost // the most that its job can still cost a row, this price included
}

func (t totals) begin(c charge) totals {
	return totals{t.worstCase.Begin(t.worstCase.Base.Add(c.remaining.worstCase)),
		t.honestPeers.Begin(t.honestPeers.Base.Add(c.remaining.honestPeers))}
}

func (t totals) pay(c charge) totals {
	t = t.begin(c)
	return totals{t.worstCase.Pay(c.days, c.price.worstCase, 1), t.honestPeers.Pay(c.days,
		c.price.honestPeers, 1)}
}

// costs returns what a job costs once, and for each training. Without the owner's consent only the
// node's own share of the noise counts, also after a later consent: peers may not have been pinned.
func costs(p policy.Rules, job fedavg.Privacy) (entry, round cost) {
	entry.worstCase, round.worstCase = dp.Prices(mechanism.WithoutPeers(job))
	entry.honestPeers, round.honestPeers = entry.worstCase, round.worstCase
	if p.TrustsPeers() {
		_, round.honestPeers = dp.Prices(job)
	}
	return entry, round
}
