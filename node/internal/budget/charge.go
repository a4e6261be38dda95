package budget

import (
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

// A cost is a privacy cost computed under two alternative assumptions. In the worst case, no other
// party is honest. Under the other assumption, the peers that the node owner trusts add their share
// of the noise.
type cost struct{ worstCase, honestPeers dp.Price }

func (c cost) add(d cost) cost {
	return cost{c.worstCase.Add(d.worstCase), c.honestPeers.Add(d.honestPeers)}
}

func (c cost) times(n int64) cost { return cost{c.worstCase.Times(n), c.honestPeers.Times(n)} }

// totals holds a node's total privacy spending in the worst case, and assuming that its trusted
// peers are honest.
type totals struct{ worstCase, honestPeers dp.Account }

// A charge is a privacy cost that applies to the rows of a range of days.
type charge struct {
	days      dp.Window // the zero value means all rows
	price     cost
	remaining cost // upper bound on what the job will still cost a row, including this charge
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

// costs returns a job's one-time cost (for its noised statistics) and its cost per training round.
// Only the node's own share of the noise counts, unless the node owner has agreed to rely on the
// noise of pinned peers. Agreeing later does not lower earlier costs, because the peers may not
// have been pinned at the time.
func costs(p policy.Rules, job fedavg.Privacy) (entry, round cost) {
	entry.worstCase, round.worstCase = dp.Prices(mechanism.WithoutPeers(job))
	entry.honestPeers, round.honestPeers = entry.worstCase, round.worstCase
	if p.TrustsPeers() {
		_, round.honestPeers = dp.Prices(job)
	}
	return entry, round
}
