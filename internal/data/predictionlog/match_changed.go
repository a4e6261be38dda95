package predictionlog

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// This file pairs the predictions whose inputs differ from their stored line's.

// mayBe reports whether nothing shows that a stored line is of another order than a request.
func (p *pairing) mayBe(n, i int) bool {
	r := &p.requests[n]
	line := p.lineIn(r.in, i)
	signs := r.in.Differences(line, &r.line)
	switch {
	case p.Kind == records.Day:
		return !signs.Contradict() && !r.in.otherEntity(line.Row, r.line.Row)
	case p.Sources:
		return signs == records.Signs{}
	case p.Kind == records.Key:
		return true
	case r.guessedTime: // it may be another day's order with this number
		return !signs.Contradict()
	}
	return !signs.Several()
}

// candidates returns the stored lines that a request may stand for although inputs differ: those
// with its number. Without ids, its time of day takes that place, if only one line has it or the
// customer is known too.
func (p *pairing) candidates(n int) []int {
	if p.Kind.HasID() {
		return p.lines
	}
	r := &p.requests[n]
	at, _ := r.in.Time(r.line.Row)
	lines := p.byTime[at]
	isGuest := func(i int) bool { return !p.layout.HasCustomer(p.stored[i].Row) }
	if len(lines) == 1 || r.in.HasCustomer(r.line.Row) && !slices.ContainsFunc(lines, isGuest) {
		return lines
	}
	return nil
}

// nearest returns the wanted line that has the most inputs in common with a request. Of equal
// lines, it prefers one that a later request holds.
func (p *pairing) nearest(n int, lines []int, wanted func(i int) bool) (best int, found bool) {
	r := &p.requests[n]
	maxScore := -1
	for _, i := range lines[:min(len(lines), maxCandidates)] {
		equal, _ := r.in.Agreement(p.lineIn(r.in, i), &r.line)
		score := 2 * equal
		if holder, taken := p.first[i]; taken && p.requests[holder].at > r.at {
			score++
		}
		if score > maxScore && wanted(i) {
			best = i
			maxScore = score
		}
	}
	return best, maxScore >= 0
}

// pairChanged gives each unpaired request the nearest candidate that is still free.
func (p *pairing) pairChanged() {
	free := slices.DeleteFunc(slices.Clone(p.lines), p.isTaken)
	for _, n := range p.asked {
		if p.partners[n].Role != Unpaired {
			continue
		}
		if !p.Kind.HasID() {
			free = slices.DeleteFunc(slices.Clone(p.candidates(n)), p.isTaken)
		}
		if i, found := p.nearest(n, free, func(i int) bool { return p.mayBe(n, i) }); found {
			p.take(n, i)
			free = slices.DeleteFunc(free, func(k int) bool { return k == i })
		}
	}
}

// pairByElimination pairs the remaining lines of each time that has as many requests as stored
// lines. They are then the same sales, however many inputs have changed, unless they have none in
// common.
func (p *pairing) pairByElimination() {
	asked := map[float64][]int{}
	for _, n := range p.asked {
		r := &p.requests[n]
		if at, dated := r.in.Time(r.line.Row); dated && p.partners[n].Role == Unpaired {
			asked[at] = append(asked[at], n)
		}
	}
	free := map[float64][]int{}
	for _, i := range p.lines {
		if at, _ := p.layout.Time(p.stored[i].Row); asked[at] != nil && !p.isTaken(i) {
			free[at] = append(free[at], i)
		}
	}
	for at, lines := range free {
		if len(lines) != len(asked[at]) {
			continue
		}
		for _, n := range asked[at] {
			r := &p.requests[n]
			i, found := p.nearest(n, lines, func(i int) bool {
				line := p.lineIn(r.in, i)
				equal, _ := r.in.Agreement(line, &r.line)
				return equal > 0 && !r.in.Differences(line, &r.line).Customer &&
					!r.in.otherEntity(line.Row, r.line.Row)
			})
			if found {
				p.take(n, i)
				lines = slices.DeleteFunc(lines, func(k int) bool { return k == i })
			}
		}
	}
}

// resolveRepeats handles the requests whose candidates are all taken. Such a request and the holder
// of its nearest line are versions of that line, unless they came together, and the earlier counts.
func (p *pairing) resolveRepeats() {
	for _, n := range p.asked {
		if p.partners[n].Role != Unpaired {
			continue
		}
		at := p.requests[n].at
		i, found := p.nearest(n, p.candidates(n),
			func(i int) bool { return p.isTaken(i) && p.mayBe(n, i) })
		if !found {
			continue
		}
		switch holder := p.first[i]; {
		case p.requests[holder].at == at:
			p.partners[n] = Partner{Surplus, i}
		case p.requests[holder].at < at:
			p.partners[n] = Partner{Repeat, i}
		default:
			p.partners[holder].Role = Repeat
			p.take(n, i)
		}
	}
}

// pairByOtherInputs pairs the lines of a day that are the same sale but for one input.
func (p *pairing) pairByOtherInputs(c *comparison, asked, free []int) {
	var common []int // the inputs that all requests have
	for k := range c.schema.Columns {
		lacks := func(n int) bool { return c.valuesOf(p.requests[n].line.Row, k) == nil }
		if column := &c.schema.Columns[k]; column.Feature() && column.Part == "" && !isIdentity(column) &&
			!slices.ContainsFunc(asked, lacks) {
			common = append(common, k)
		}
	}
	seed := maphash.MakeSeed() // it affects no result
	waiting := map[uint64][]int{}
	for _, n := range asked {
		for _, hash := range c.hashesWithoutOne(seed, p.requests[n].line.Row, common) {
			waiting[hash] = append(waiting[hash], n)
		}
	}
	for _, i := range free {
		for _, hash := range c.hashesWithoutOne(seed, p.lineIn(c, i).Row, common) {
			some := waiting[hash]
			k := slices.IndexFunc(some[:min(len(some), maxCandidates)], func(n int) bool {
				return p.partners[n].Role == Unpaired && c.differInOne(p.lineIn(c, i), &p.requests[n].line)
			})
			if k >= 0 {
				p.take(some[k], i)
				waiting[hash] = slices.Delete(some, k, k+1)
				break
			}
		}
	}
}

// hashesWithoutOne returns a hash of a row's values in some columns, and one without each of them.
func (c *comparison) hashesWithoutOne(seed maphash.Seed, row schemas.Row, columns []int) []uint64 {
	hashes := make([]uint64, 1+len(columns))
	var b []byte
	for n, k := range columns {
		b = binary.AppendUvarint(b[:0], uint64(k))
		for _, x := range c.valuesOf(row, k) {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(x+0))
		}
		hashes[1+n] = maphash.Bytes(seed, b)
		hashes[0] += hashes[1+n]
	}
	for n := range columns {
		hashes[1+n] = hashes[0] - hashes[1+n]
	}
	return hashes
}

func (c *comparison) differInOne(stored, request *records.Line) bool {
	if c.Differences(stored, request) != (records.Signs{}) || c.otherEntity(stored.Row, request.Row) {
		return false
	}
	equal, compared := c.Agreement(stored, request)
	return compared-equal <= 1
}
