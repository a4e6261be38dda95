package budget

import (
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

// A cost is a privacy cost that is computed under two assumptions. The worstCase field assumes that
// only this node adds noise. The honestPeers field assumes that the peers that the node owner
// trusts also add their share of the noise.
type cost struct{ worstCase, honestPeers dp.Price }

func (c cost) add(d cost) cost {
	return cost{c.worstCase.Add(d.worstCase), c.honestPeers.Add(d.honestPeers)}
}

func (c cost) times(n int64) cost { return cost{c.worstCase.Times(n), c.honestPeers.Times(n)} }

// totals holds a node's total privacy spending under two assumptions: that only this node adds
// noise (worstCase), and that its trusted peers also add their share (honestPeers).
type totals struct{ worstCase, honestPeers dp.Account }

// A charge is a privacy cost that applies to the rows of a range of days.
type charge struct {
	// days is the range of days whose rows are charged. The zero value means the rows of all days.
	days  dp.Window
	price cost
	// `remaining` is an upper bound on the privacy cost that the job can still add to any one row,
	// including the cost of this charge.
	remaining cost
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

// costs returns two privacy costs of a job: the one-time cost of its noisy column statistics
// (`entry`), and the cost of each training round (`round`).
//
// By default, both costs assume that only this node adds noise. If the node owner trusts the pinned
// peers, round.honestPeers also counts the peers' noise. This discount does not apply to past
// rounds, because the peers may not have been pinned then.
func costs(p policy.Rules, job fedavg.Privacy) (entry, round cost) {
	entry.worstCase, round.worstCase = dp.Prices(mechanism.WithoutPeers(job))
	entry.honestPeers, round.honestPeers = entry.worstCase, round.worstCase
	if p.TrustsPeers() {
		_, round.honestPeers = dp.Prices(job)
	}
	return entry, round
}
