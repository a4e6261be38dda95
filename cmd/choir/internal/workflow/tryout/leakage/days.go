package leakage

import (
	"math"
	"slices"
)

// day numbers a row's day. The rows without a time share day 0.
func (r *row) day() int {
	if math.IsNaN(r.time) {
		return 0
	}
	return int(r.time / day)
}

// daysOf returns each shop's days with several rows, or nil if they hold too few rows to compare.
func daysOf(shops [][]*row) (days [][]*row) {
	const minRows = 50
	for _, shop := range shops {
		for number, rows := range groupBy(shop, (*row).day) {
			if number != 0 && len(rows) > 1 {
				days = append(days, rows)
			}
		}
	}
	if len(slices.Concat(days...)) < minRows {
		return nil
	}
	return days
}

// comesInRuns reports whether a column changes from row to row far less often than it would in
// shuffled rows, as a month or a shop's city does. If there are days, it looks only within them.
func (x *comparison) comesInRuns(c *column) bool {
	const maxRatio = .2
	blocks, changes, steps := x.days, 0.0, 0.0
	if blocks == nil {
		blocks = x.shops
	}
	for _, rows := range blocks {
		for i, r := range rows[1:] {
			steps++
			if c.value(r) != c.value(rows[i]) {
				changes++
			}
		}
	}
	shuffled := 1.0 // the probability that two random rows differ
	for _, rows := range groupBy(x.labelled, c.value) {
		shuffled -= math.Pow(float64(len(rows))/float64(len(x.labelled)), 2)
	}
	return changes < maxRatio*shuffled*steps
}

// chanceOfDays returns the probability that all open rows hold a value if their days are like
// labelled days. A day's rows are not independent: a day without a sale has no discounts.
func (x *comparison) chanceOfDays(holds func(*row) bool) float64 {
	days := len(groupBy(x.open, (*row).day))
	var alike share // weighted by rows
	for _, rows := range groupBy(x.labelled, (*row).day) {
		own, chance := shareOf(rows, holds), 1.0
		for drawn := range min(len(x.open)/days, len(rows)) {
			chance *= max(0, own.hits-float64(drawn)) / (own.rows - float64(drawn))
		}
		alike = share{alike.hits + chance*own.rows, alike.rows + own.rows}
	}
	// One open day with the rows of several labelled days counts as several.
	daysPerRow := float64(len(groupBy(x.labelled, (*row).day))) / alike.rows
	return math.Pow(alike.rate(), max(float64(days), float64(len(x.open))*daysPerRow))
}

// hasTakenOver reports whether the newest labelled rows all hold a value too, which is drift. That
// does not count if they share one label, because they may then be still open.
func (x *comparison) hasTakenOver(holds func(*row) bool) bool {
	var newest []*row
	for _, rows := range x.shops {
		newest = append(newest, rows[len(rows)*19/20:]...)
	}
	own := shareOf(newest, holds)
	return own.rate() == 1 && x.above(own, shareOf(x.labelled, holds)) &&
		len(groupBy(newest, x.label.value)) > 1
}
