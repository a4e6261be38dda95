package ingest

import (
	"slices"

	"choir.example/internal/data/records"
	"choir.example/node/store/internal/sorter"
)

// resolve decides what becomes of the lines of a record that have no equal partner. `loaded` has
// their values if joiner.needsValues asked for them.
func (s *pass) resolve(r *record, loaded loadedRows) error {
	r.stored = slices.DeleteFunc(r.stored,
		func(l line) bool { return l.is(isPosted) && s.paired.has(l.ref()) })
	repeated := s.level >= undatedOrder && r.allStored > 0 && r.allIncoming+len(r.witnesses) > 0
	s.blockErasedRecord(r)
	if err := s.pairUnequal(r, loaded); err != nil {
		return err
	}
	s.pairWitnesses(r, loaded)
	for i := range r.incoming {
		if err := s.noteNew(r, &r.incoming[i], loaded); err != nil {
			return err
		}
	}
	if !s.onlyAdds && !s.repeat && s.level >= byDay {
		s.noteMissing(r, repeated)
	}
	return nil
}

// blockErasedRecord blocks the lines without a customer of an order that names an erased customer.
func (s *pass) blockErasedRecord(r *record) {
	if s.level.kind() != records.Order || !slices.ContainsFunc(r.witnesses, s.namesErased) {
		return
	}
	r.incoming = slices.DeleteFunc(r.incoming, func(l line) bool {
		if l.is(lacksCustomer) {
			s.settle(l.number())
			s.gate.Blocked++
		}
		return l.is(lacksCustomer)
	})
}

func (s *pass) namesErased(witness line) bool {
	return s.in.isBlocked(witness.number()) && !witness.is(lacksCustomer)
}

// pairUnequal pairs the admitted rows with the stored lines that they change.
func (s *pass) pairUnequal(r *record, loaded loadedRows) error {
	if len(r.stored) == 0 || len(r.incoming) == 0 {
		return nil
	}
	partners := []int{0} // a key with one stored row
	if loaded != nil {
		partners = s.findPartners(r, loaded)
	}
	var taken bitset
	var added []line
	for k, l := range r.incoming {
		if partners[k] == records.Unpaired {
			added = append(added, l)
			continue
		}
		stored := &r.stored[partners[k]]
		taken.add(partners[k])
		s.notePair(r, stored, &l)
		pair := sorter.Record{uint64(stored.ref()), uint64(l.number())}
		if err := s.unequal.Add(pair); err != nil {
			return err
		}
	}
	r.incoming = added
	r.stored = without(r.stored, taken)
	return nil
}

// findPartners returns the index of the stored line for each admitted row, or records.Unpaired.
func (s *pass) findPartners(r *record, loaded loadedRows) []int {
	kind := s.level.kind()
	if s.src.batch && kind == records.Order {
		kind = records.Day // a post adds a line to an order, unless an export has had the same one
	}
	if kind == records.Order && s.exports == records.Rows && !s.layout.HasItem() {
		kind = records.Day // a further line may resemble the others of its order
	}
	if kind == records.Key {
		r.stored = s.rowsOfKey(r, loaded)
	}
	stored := loaded.of(r.stored)
	incoming := loaded.of(r.incoming)
	partners := s.layout.Pair(kind, stored, incoming)
	if kind != records.None || r.allStored == 1 && r.allIncoming == 1 {
		return partners
	}
	// Among several rows with equal inputs, another outcome is another row, not a correction.
	for k, i := range partners {
		if i != records.Unpaired && s.layout.OtherOutcome(stored[i].Row, incoming[k].Row) {
			partners[k] = records.Unpaired
		}
	}
	return partners
}

// rowsOfKey returns the stored rows that an incoming key may replace. A batch without a source
// replaces another till's row only if nothing tells the two apart. A file prefers its source's own
// row to a posted one.
func (s *pass) rowsOfKey(r *record, loaded loadedRows) []line {
	incoming := loaded[r.incoming[0][lineRow]]
	hasOwn := slices.ContainsFunc(r.stored, func(l line) bool { return !l.is(isLoose) })
	return slices.DeleteFunc(r.stored, func(l line) bool {
		if l.is(isForeign) {
			return s.layout.Differences(loaded[l[lineRow]], incoming) != records.Signs{}
		}
		return hasOwn && l.is(isPosted) && !s.src.batch
	})
}

func (loaded loadedRows) of(lines []line) []records.Line {
	values := make([]records.Line, len(lines))
	for i := range lines {
		values[i] = *loaded[lines[i][lineRow]]
	}
	return values
}

func without(lines []line, taken bitset) []line {
	kept := lines[:0]
	for i, l := range lines {
		if !taken.has(i) {
			kept = append(kept, l)
		}
	}
	return kept
}

// notePair records that an admitted row repeats a stored line.
func (s *pass) notePair(r *record, stored, incoming *line) {
	s.settle(incoming.number())
	s.paired.add(stored.ref())
	s.pairs++
	r.pairs++
	if stored.is(isLoose) {
		return
	}
	s.sourcedPairs++
	if at, dated := incoming.time(); dated {
		s.pairedTimes.extend(at)
	}
}

// pairWitnesses takes the stored lines that a witness stands for off the record. If they have no
// customer and the witness names an erased one, they are that customer's, and are destroyed.
func (s *pass) pairWitnesses(r *record, loaded loadedRows) {
	if len(r.stored) == 0 || len(r.witnesses) == 0 {
		return
	}
	stored := loaded.of(r.stored)
	witnesses := loaded.of(r.witnesses)
	var taken bitset
	wholeRecord := false
	for k, i := range s.layout.Pair(s.level.kind(), stored, witnesses) {
		if i == records.Unpaired {
			continue
		}
		taken.add(i)
		s.settle(r.witnesses[k].number())
		if s.namesErased(r.witnesses[k]) && r.stored[i].is(lacksCustomer) &&
			!s.layout.Differences(&stored[i], &witnesses[k]).Contradict() {
			s.erased.add(r.stored[i].ref())
			wholeRecord = s.level.kind().HasID()
		}
	}
	for i, l := range r.stored {
		if wholeRecord && l.is(lacksCustomer) {
			s.erased.add(l.ref())
			taken.add(i)
		}
	}
	r.stored = without(r.stored, taken)
}

// noteNew records what a row without a partner needs if it is added.
func (s *pass) noteNew(r *record, l *line, loaded loadedRows) error {
	if s.level == byKey {
		return s.noteFirstSeen(l)
	}
	if named := loaded[r.named[lineRow]]; named != nil && r.named.is(isStored) &&
		s.level.kind() == records.Order && l.is(lacksCustomer) {
		s.customers[l.number()] = named
	}
	return nil
}

// noteMissing decides about the stored lines of a record that the file does not have. `repeated` is
// true if the file has the record's key or order number.
func (s *pass) noteMissing(r *record, repeated bool) {
	missing := slices.DeleteFunc(r.stored, func(l line) bool { return !s.isMissing(&l, repeated) })
	exchanged := repeated && r.pairs > 0 && len(r.incoming) >= len(missing)
	if exchanged && s.exports != records.Rows {
		for _, l := range missing {
			s.removed.add(l.ref())
		}
		return
	}
	// A day that has other lines than before was not merely cut.
	mayBeCut := repeated || len(r.incoming) == 0
	removes := s.exports == records.Complete || s.exports == records.Orders && repeated
	lacksAny := false
	for _, l := range missing {
		if mayBeCut && s.isAtEdge(&l) {
			continue
		}
		lacksAny = true
		s.lacked.add(l.ref())
		if removes {
			s.removed.add(l.ref())
		}
	}
	if lacksAny && !repeated && s.level > byDay {
		s.lackedRecords++
	} else if lacksAny {
		s.lacksLines = true
	}
}

// isMissing reports whether the file should have had a stored line that it has not.
func (s *pass) isMissing(l *line, repeated bool) bool {
	_, dated := l.time()
	switch {
	case l.is(isSpared), l.is(isPosted) && s.level == byKey:
		return false
	case !repeated:
		return !l.is(isLoose) && s.inPeriod(l)
	}
	return s.exports == records.Orders || l.is(isPosted) || !dated || s.inPeriod(l)
}

// isAtEdge reports whether a stored line has the file's first or last time. An export of the last
// so many rows may be cut there, unless the owner has said that it holds whole orders or days.
func (s *pass) isAtEdge(l *line) bool {
	period := s.in.period
	if s.src.Replace || s.exports == records.Orders || s.exports == records.Rows {
		return false
	}
	at, _ := l.time()
	return period.first < period.last && (at == period.first || at == period.last)
}
