package basket

import (
	"math"
	"slices"
	"sort"
)

// signal identifies one way of scoring items for a visitor. Each sums to at most 1 over all items.
type signal uint8

const (
	// The release's tables, for the last item and for earlier ones.
	afterLast signal = iota
	afterEarlier
	nearLast
	nearEarlier
	twoSteps // the neighbours of the last item's neighbours, for items with few pairs
	sharedPopular
	// These read the node's other visits, and need Options.Local. All but popularity link a visitor's
	// events, so they also need dropUnsupported.
	ownAfterLast
	ownNearLast
	ownNearEarlier
	localPopular
	termChoice    // what visitors chose after the term that this one has just searched for
	wordChoice    // the same for each of its words
	earlierSearch // both, if the visitor has chosen an item since

	// seen is added to the signals above for an item that the visit already has.
	seen
)

// These signals score the visitor's own items.
const (
	lastItem      = 2*seen + iota // only offered for the purchase, or after a search
	previousItem                  // the item before the last one
	revisited                     // the items with several events
	returning                     // all items, by how often the visitor has returned to one
	earlierVisits                 // the items of the customer's other visits
	byKind                        // the items by their latest kind of event other than a view

	signalCount = int(byKind) + maxKinds
)

func (g signal) isLocal() bool { return g < 2*seen && g%seen > sharedPopular }

const (
	maxEarlierItems = 10 // the items before the last one whose pairs are read
	// The number of other visits that are read for the last item or a word, and for an earlier item.
	maxVisitsOfLast, maxVisitsOfEarlier = 200, 40
	maxChoices                          = 3 // the items after a search that count as its result
)

// vote is one signal's score for an item. An item may get several.
type vote struct {
	item   int32
	signal signal
	score  float32
	visit  int32 // the other visit that the vote was read from, or noVisit
}

// eventSignals extends the signals of baskets. There, the items of the visit are the owned ones, and
// `bought` says how recently each was seen.
type eventSignals struct {
	*signals
	log *eventLog
	situation
	votes []vote // of all signals but popularity

	readBy []uint32 // by visit: the last pass that read it
	pass   uint32
	read   []mentioned // of one pass
	voters supports    // of one signal in one pass
}

// set computes the signals of a situation. It must follow signals.begin.
func (s *eventSignals) set(t situation, local bool) {
	s.situation, s.votes = t, s.votes[:0]
	s.voteOwnItems()
	if len(s.owned) > 0 {
		s.votePairs(s.owned[0], s.owned[1:min(1+maxEarlierItems, len(s.owned))], local)
	}
	if local {
		s.voteSearch()
	}
	for i := range s.votes {
		if v := &s.votes[i]; v.signal < seen && s.owns(v.item) {
			v.signal += seen
		}
	}
	s.voteEarlierVisits()
}

func (s *eventSignals) add(item int32, g signal, score float32) {
	s.addFrom(noVisit, item, g, score)
}

func (s *eventSignals) addFrom(visit, item int32, g signal, score float32) {
	s.votes = append(s.votes, vote{item, g, score, visit})
}

// voteOwnItems also sets s.owned, newest first, and their `own` to the reciprocal of their age.
func (s *eventSignals) voteOwnItems() {
	view := s.log.viewKind()
	kinds := map[int32]uint8{}
	steps := map[int32]float32{}
	var events, returns, total float32
	previous := int32(0)
	for _, e := range slices.Backward(s.past) {
		if e.isSearch() {
			continue
		}
		events++
		total += 1 / events
		if c := s.candidate(e.item); c.bought == 0 {
			s.owned = append(s.owned, e.item)
			kinds[e.item] = e.kind
			c.bought = 1 / (events * events)
			c.own = 1 / events
		} else if e.item != previous {
			returns++
		}
		if kinds[e.item] == view { // looking at an item does not take it out of the cart
			kinds[e.item] = e.kind
		}
		steps[e.item] += 1 / events
		previous = e.item
	}
	for i, item := range s.owned {
		share := steps[item] / total
		s.add(item, byKind+signal(kinds[item]), share)
		s.add(item, revisited, share-s.candidate(item).own/total)
		s.add(item, returning, share*returns/(events+1))
		if i < 2 {
			s.add(item, lastItem+signal(i), 1)
		}
	}
}

func (s *eventSignals) voteEarlierVisits() {
	from, age := len(s.votes), float32(0)
	for _, id := range s.log.newestFirst(s.log.customers[s.customer], s.time) {
		for _, e := range slices.Backward(s.log.before(id, s.time)) {
			if id == s.visit || age == maxPast {
				break
			}
			if !e.isSearch() {
				age++
				s.add(e.item, earlierVisits, 1/age)
				s.candidate(e.item).visited = true
			}
		}
	}
	s.scale(from, earlierVisits, 1, 0)
}

func (s *eventSignals) votePairs(last int32, earlier []int32, local bool) {
	s.voteTables(last, afterLast, nearLast, 1)
	s.voteTwoSteps(last)
	if local {
		s.voteOwnPairs(last, ownNearLast, maxVisitsOfLast, 1)
	}
	total := float32(0)
	for _, item := range earlier {
		total += s.candidate(item).own
	}
	for _, item := range earlier {
		s.voteTables(item, afterEarlier, nearEarlier, s.candidate(item).own/total)
		if local {
			s.voteOwnPairs(item, ownNearEarlier, maxVisitsOfEarlier, s.candidate(item).own/total)
		}
	}
}

func (s *eventSignals) voteTables(item int32, after, near signal, weight float32) {
	for other, shares := range s.model.steps(item, s.model.width) {
		s.add(other, after, weight*shares.after)
		s.add(other, near, weight*shares.nearby)
	}
}

func (s *eventSignals) voteTwoSteps(item int32) {
	const firstSteps, secondSteps, shrinkage = 10, 32, .1
	from := len(s.votes)
	for between, first := range s.model.steps(item, firstSteps) {
		for other, second := range s.model.steps(between, secondSteps) {
			s.add(other, twoSteps, first.sum()*second.sum())
		}
	}
	s.scale(from, twoSteps, 1, shrinkage)
}

// voteOwnPairs votes for the items near the given one in the node's newest other visits.
func (s *eventSignals) voteOwnPairs(item int32, near signal, visits int, weight float32) {
	from := len(s.votes)
	has := func(e event) bool { return e.item == item }
	s.eachMention(s.log.byItem.Of(item), visits, has, func(visit int32, events []event, at int) {
		for _, step := range [...]int{-1, 1} {
			d, previous := float32(0), item
			// The bound on events stops the search in a long run of one item.
			for i := at + step; i >= max(at-maxPast, 0) && i < min(at+maxPast, len(events)) &&
				d < nearbySteps; i += step {
				other := events[i].item
				if other < 0 || other == previous {
					continue
				}
				d, previous = d+1, other
				if other == item {
					continue
				}
				s.addFrom(visit, other, near, 1)
				if near == ownNearLast && step > 0 {
					s.addFrom(visit, other, ownAfterLast, 1/(d*d))
				}
			}
		}
	})
	s.dropUnsupported(from, near)
	s.scale(from, near, weight, pairShrinkage)
	if near == ownNearLast {
		s.dropUnsupported(from, ownAfterLast)
		s.scale(from, ownAfterLast, weight, 1)
	}
}

// voteSearch votes for what other visitors chose after the words of the visitor's last search.
func (s *eventSignals) voteSearch() {
	keys, term, word := searchKeys(s.words), termChoice, wordChoice
	if len(s.words) == 0 {
		at := len(s.past) - 1
		for at >= 0 && !s.past[at].isSearch() {
			at--
		}
		if at < 0 {
			return
		}
		keys = s.log.terms.keys(-s.past[at].item)
		if at < len(s.past)-1 {
			term, word = earlierSearch, earlierSearch
		}
	}
	s.voteChoices(keys[0], term, .5)
	// A rare word says more than a common one. A word without results must not affect the scores.
	from := len(s.votes)
	var total float32
	for _, key := range keys[1:] {
		searches := len(s.known(s.log.ofWord(key)))
		weight := float32(1 / math.Sqrt(float64(searches+pairShrinkage)))
		if s.voteChoices(key, word, weight) {
			total += weight
		}
	}
	for i := from; i < len(s.votes); i++ {
		s.votes[i].score *= .5 / total
	}
}

// voteChoices votes for the items that visitors chose after a term or word. It reports whether
// there are any.
func (s *eventSignals) voteChoices(key float64, g signal, weight float32) bool {
	from := len(s.votes)
	has := func(e event) bool { return e.isSearch() && s.log.terms.has(-e.item, key) }
	all := s.log.ofWord(key)
	s.eachMention(all, maxVisitsOfLast, has, func(visit int32, events []event, at int) {
		for rank, e := range events[at+1 : min(at+1+maxChoices, len(events))] {
			if e.isSearch() {
				return
			}
			s.addFrom(visit, e.item, g, 1/float32(rank+1))
		}
	})
	s.dropUnsupported(from, g)
	s.scale(from, g, weight, 1)
	return len(s.votes) > from
}

// dropUnsupported removes a signal's votes, from a position on, for the items that fewer than
// MinCustomers other visitors support. It must precede scale, whose total would reveal them.
//
// The customer's own votes reveal nothing, so they stay. They give no support, because the customer
// could subtract them.
func (s *eventSignals) dropUnsupported(from int, g signal) {
	visits := s.log.visits
	asker := s.customer
	if s.visit != noVisit { // its customer may have signed in before s.past
		asker = visits[s.visit].visitor
	}
	s.voters.reset(s.items.Len())
	supported := s.voters.suffices
	votes := s.votes[from:]
	for i := range votes {
		if v := &votes[i]; !supported[v.item] && v.signal == g && !visits[v.visit].isOf(asker) {
			s.voters.add(v.item, visits[v.visit].visitor)
		}
	}
	kept := 0
	for i := range votes {
		if v := &votes[i]; supported[v.item] || v.signal != g || visits[v.visit].isOf(s.customer) {
			votes[kept] = *v
			kept++
		}
	}
	s.votes = s.votes[:from+kept]
}

// known returns the mentions that precede the situation.
func (s *eventSignals) known(all []mention) []mention {
	end := secondOf(s.time)
	if s.time == endOfTime {
		return all
	}
	return all[:sort.Search(len(all), func(i int) bool { return all[i].second >= end })]
}

// eachMention calls `each` for up to `limit` other visits among some mentions, newest first. It
// passes the visit and its events, and the position of the last one that `has` selects.
func (s *eventSignals) eachMention(
	all []mention, limit int, has func(event) bool, each func(visit int32, events []event, at int),
) {
	for _, m := range s.newestVisits(all, limit) {
		events := m.events
		at := sort.Search(len(events), func(i int) bool { return secondOf(events[i].time) > m.second })
		for at--; at >= 0 && secondOf(events[at].time) == m.second; at-- {
			if has(events[at]) {
				each(m.visit, events, at)
				break
			}
		}
	}
}

// mentioned is a mention with the known events of its visit.
type mentioned struct {
	mention
	events []event
}

// newestVisits returns the newest mention of up to `limit` other visits, newest first. The visits
// are scattered in memory. This loop does little else, so that its cache misses overlap. The result
// is valid until the next call.
func (s *eventSignals) newestVisits(all []mention, limit int) []mentioned {
	s.readBy = lengthen(s.readBy, len(s.log.visits))
	s.pass++
	s.read = s.read[:0]
	known := s.known(all)
	// One visit may have most of the mentions, so their number is bounded too.
	known = known[max(len(known)-8*limit, 0):]
	for i := len(known) - 1; i >= 0 && len(s.read) < limit; i-- {
		if m := known[i]; m.visit != s.visit && s.readBy[m.visit] != s.pass {
			s.readBy[m.visit] = s.pass
			s.read = append(s.read, mentioned{m, s.log.before(m.visit, s.time)})
		}
	}
	return s.read
}

// scale turns a signal's votes from a position on into shares of `weight`. It adds `shrinkage` to
// their total.
func (s *eventSignals) scale(from int, g signal, weight, shrinkage float32) {
	votes, total := s.votes[from:], shrinkage
	for _, v := range votes {
		if v.signal == g {
			total += v.score
		}
	}
	for i := range votes {
		if votes[i].signal == g {
			votes[i].score *= weight / total
		}
	}
}
