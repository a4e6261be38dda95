package review

import (
	"math"
	"testing"
)

// shop is a world whose runs really learn something: the return rate for each of three payment
// methods.
type shop struct {
	*world
	orders []order
	served [3]float64
}

type order struct {
	paid                int
	returned, validates bool
}

// day adds orders. Those paid with the risky method are returned far more often.
func (s *shop) day(rows, risky int) (trial Plan) {
	for range rows {
		paid, chance := s.random.IntN(3), .15
		if paid == risky {
			chance += .5
		}
		s.orders = append(s.orders, order{paid, s.random.Float64() < chance, s.random.IntN(5) == 0})
	}
	winner := s.train()
	if s.past.Review == nil {
		s.served = winner
	}
	s.losses, s.winner, s.served = s.lossesOf(s.served), s.lossesOf(winner), winner
	return s.night(rows, false)
}

func (s *shop) train() (shares [3]float64) {
	var orders [3]float64
	for _, o := range s.orders {
		if o.validates {
			continue
		}
		orders[o.paid]++
		if o.returned {
			shares[o.paid]++
		}
	}
	for paid := range shares {
		shares[paid] = (shares[paid] + 1) / (orders[paid] + 2)
	}
	return shares
}

func (s *shop) lossesOf(shares [3]float64) (losses []float64) {
	for _, o := range s.orders {
		switch {
		case !o.validates:
			losses = append(losses, math.NaN())
		case o.returned:
			losses = append(losses, -math.Log(shares[o.paid]))
		default:
			losses = append(losses, -math.Log(1-shares[o.paid]))
		}
	}
	return losses
}

// Looking at the loss alone would miss half of these changes.
func TestASwitchAt200RowsADayIsTriedWithinTwoRuns(t *testing.T) {
	const shops = 50
	tried := 0
	for seed := range uint64(shops) {
		s := shop{world: newWorld(seed)}
		for range 5 {
			s.day(200, 1)
		}
		if len(s.trials) > 0 {
			t.Errorf("seed %d: before the switch: %+v", seed, s.trials)
		}
		trial, since := s.day(200, 2), 200.
		if !trial.Trial {
			trial, since = s.day(200, 2), 400
		}
		rows := float64(len(s.orders)) * float64(trial.Train.Newest) / 1e6
		if trial.Margin == shrinkMargin && rows > since/4 && rows < 2*since {
			tried++
		}
	}
	if tried < shops*9/10 {
		t.Errorf("%d of %d switches were tried on about the rows since", tried, shops)
	}
}

func TestAGainOnOneNewRowIsNoChange(t *testing.T) {
	w := newWorld(1)
	for range 20 {
		w.day(600, 1, false)
	}
	w.losses, w.winner = append(w.losses, 100), append(w.winner, 1)
	if trial := w.night(1, false); trial.Trial {
		t.Errorf("got %+v", trial)
	}
}
