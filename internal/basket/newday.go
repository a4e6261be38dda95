package basket

import (
	"maps"
	"math"
	"slices"
)

// addDay adds a date to the log's calendar without counting all rows again, which would stall
// predictions. All earlier days age by the same amount, so their popularity is only scaled. It
// returns false if the calendar must be made from scratch.
func (l *Log) addDay(time float64) bool {
	old := l.calendar
	if time < firstDate || old.low <= old.high || len(old.ages) == 0 {
		return false
	}
	next, day, days := old, old.day(time), slices.Sorted(maps.Keys(old.ages))
	next.ages = maps.Clone(old.ages)
	next.ages[day] = 0
	next.setAges()
	l.calendar = next
	shift := next.ages[days[0]] - old.ages[days[0]]
	if shift == 0 {
		return true
	}
	later := float64(day+1) * secondsPerDay
	if day > days[len(days)-1] {
		later = math.Inf(1)
	}
	l.recent.grow(l.Items.Len())
	l.countSince(later, -1) // later days keep their ages
	l.recent.scale(decay(shift, localHalfLife))
	l.countSince(later, 1)
	return true
}

// countSince adds the counted baskets or events from a time on to the popularity if sign is 1, and
// removes them if sign is -1.
func (l *Log) countSince(time float64, sign int32) {
	if math.IsInf(time, 1) {
		return
	}
	for i := 0; l.events != nil && i < len(l.events.visits); i++ {
		v := &l.events.visits[i]
		for _, e := range slices.Backward(l.events.byVisit.Of(int32(i))) {
			if e.time < time && !v.unsorted {
				break
			}
			if e.time >= time && !e.isSearch() {
				l.recent.addItem(e.item, l.calendar.weight(e.time), sign)
			}
		}
	}
	var customers []float64
	for customer, lines := range l.customers.Events {
		if lines[len(lines)-1].time >= time {
			customers = append(customers, customer)
		}
	}
	slices.Sort(customers)
	for _, customer := range customers {
		if _, changed := l.customers.Changed[customer]; changed {
			continue
		}
		for b := range basketsIn(l.customers.Events[customer]) {
			if b.time() >= time {
				l.recent.add(b, &l.calendar, sign)
			}
		}
	}
}

func (p *popularity) scale(factor float64) {
	for item := range p.weights {
		p.weights[item] *= factor
	}
	p.total *= factor
	p.scalings++
}
