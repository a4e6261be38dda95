package budget

import (
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

// A cost is a price against everybody, and if the peers that the owner trusts are honest.
type cost struct{ alone, honest dp.Price }

func (c cost) add(d cost) cost { return cost{c.alone.Add(d.alone), c.honest.Add(d.honest)} }

func (c cost) times(n int64) cost { return cost{c.alone.Times(n), c.honest.Times(n)} }

// totals are a node's accounts against everybody, and if the peers that it trusts are honest.
type totals struct{ alone, honest dp.Account }

// A charge is a price for the rows of some days.
type charge struct {
	days  dp.Window // zero: all rows
	price cost
	rest  cost // the most that its job can still cost a row, this price included
}

func (t totals) begin(c charge) totals {
	return totals{t.alone.Begin(t.alone.Base.Add(c.rest.alone)),
		t.honest.Begin(t.honest.Base.Add(c.rest.honest))}
}

func (t totals) pay(c charge) totals {
	t = t.begin(c)
	return totals{t.alone.Pay(c.days, c.price.alone, 1), t.honest.Pay(c.days, c.price.honest, 1)}
}

// costs returns what a job costs once, and for each training. Without the owner's consent only the
// node's own share of the noise counts, also after a later consent: peers may not have been pinned.
func costs(p policy.Rules, job fedavg.Privacy) (entry, round cost) {
	entry.alone, round.alone = dp.Prices(mechanism.Alone(job))
	entry.honest, round.honest = entry.alone, round.alone
	if p.TrustsPeers() {
		_, round.honest = dp.Prices(job)
	}
	return entry, round
}
