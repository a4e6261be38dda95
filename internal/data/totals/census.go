package totals

// Census counts what a table holds, for the output of choir try.
type Census struct {
	Series, Dropped int // all series, and those that the next forecast leaves out
	Totals          int // the examples before any sampling
	Known, Unknown  int // steps, from the first line to the last known step
	// Unfinished is the last line's step if that is unknown, and Future the first step with a line
	// that lies in the future. Both are dates, or empty.
	Unfinished, Future string
}

// Census visits every series at every step.
func (t *Table) Census() Census {
	c := Census{Series: len(t.series), Dropped: len(t.series) - len(t.Active(t.End()-1))}
	horizon := Horizon(t.history)
	for step := t.first; step < t.End(); step++ {
		if !t.isKnown(step) {
			c.Unknown++
			continue
		}
		c.Known++
		for _, s := range t.series {
			if t.isOpen(step) && t.IsActive(s, step-leadOf(s.id, step, horizon)) {
				c.Totals++
			}
		}
	}
	if t.unfinished != 0 {
		c.Unfinished = t.Date(t.stepOf(t.unfinished))
	}
	if t.future != 0 {
		c.Future = t.Date(t.stepOf(t.future))
	}
	return c
}

// EpochDays returns the time of a step on the shop's clock, in days since 1970.
func (c *Coverage) EpochDays(step int) float64 { return float64(c.start(step)+c.offset) / day }
