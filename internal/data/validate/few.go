package validate

import (
	"fmt"
	"math"
)

// rare is the surprise, in nats, of a chance of one in a thousand. It is enough for a warning,
// since few numbers get as far as being tested.
const rare = 6.9

// few looks for numbers in another unit where they are too few to prove it, as in one channel of a
// small shop. A large order is as far from the usual, so they must also be written differently, or
// lie far beyond all earlier numbers. Even so it may be an order, and the doubt is only a warning.
func (p *Past) few(s *scale) *Doubt {
	past := &p.since
	file, usual := s.all(), past.all()
	if usual.runs < enoughPast || s.counts(past, file, usual) {
		return nil
	}
	var odd group
	for step := s.first; step <= s.top(); step++ {
		sign := signOf(step - usual.median)
		if sign*(step-usual.median) < leap-drift || s.bins[step-s.first].n == 0 {
			continue
		}
		g, known := s.beyond(step, sign), past.beyond(step, sign)
		confirmed := func(other *scale) bool {
			return s.share(g) < 4*other.share(other.beyond(step-sign*drift, sign))
		}
		// One value in many rows is a costly product.
		if g.n <= odd.n || 50*g.n < s.n || g.n >= variety*len(g.values) ||
			sign*(g.median-usual.median) < leap || s.share(g) < 4*past.share(known) ||
			confirmed(&p.before) || confirmed(&p.batches) {
			continue
		}
		far := step-past.top() >= max(leap, past.top()-past.first)
		form := past.otherForm(g, usual, sign)
		if far || form > 0 && form+surprise(g.runs, file.runs, known.runs, usual.runs) > rare {
			odd = g
		}
	}
	if odd.n == 0 {
		return nil
	}
	subject := fmt.Sprintf(someOf, odd.n)
	if odd.n == 1 {
		subject = "this number is"
	}
	return jumped(Possible, odd.line, subject, odd.mean-usual.mean, earlier).of(odd.n)
}

// otherForm returns the surprise that large numbers are all whole, as cents are among euros, or
// with a sign of -1 that small ones all have decimals. It is 0 unless that is unusual, also among
// the earlier numbers on their side: costly things often have round prices.
func (s *scale) otherForm(odd, usual group, sign int) float64 {
	like := func(g group) int {
		if sign < 0 {
			return g.n - g.whole
		}
		return g.whole
	}
	side := s.beyond(usual.median+sign*drift, sign)
	chance := max(float64(like(usual)+1)/float64(usual.n+1), float64(like(side))/float64(side.n+1))
	if like(odd) < odd.n || chance > .1 {
		return 0
	}
	return -float64(len(odd.values)) * math.Log(chance)
}
