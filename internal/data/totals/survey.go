package totals

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Survey finds the steps whose totals are known.
type Survey struct {
	calendar
	place   int
	days    map[int]*activity
	imports map[string]map[int]int // the number of each import's stored lines, by day
	// spans holds the first and last days of the files' spans, and fileDays their closings.
	spans    map[[2]int]bool
	fileDays map[int]activity
	// early takes the lines that were stored before their day, such as pre-orders. They show nothing
	// about the days up to theirs. It is nil if there are none.
	early *Survey
}

// activity describes the lines of one day.
type activity struct {
	first, last wallTime
	arrived     int64    // the Unix time at which the first was stored
	stored      wallTime // when the last was stored
	between     bool     // whether a line lies between two full hours
}

// join returns the activity of the lines of both a and b.
func (a activity) join(b activity) activity {
	return activity{first: min(a.first, b.first), last: max(a.last, b.last),
		arrived: min(a.arrived, b.arrived), stored: max(a.stored, b.stored),
		between: a.between || b.between}
}

// lineAt returns the activity of a single line.
func lineAt(w wallTime, arrived int64, stored wallTime) activity {
	return activity{first: w, last: w, arrived: arrived, stored: stored, between: w%hour != 0}
}

// never is later than any line.
const never wallTime = math.MaxUint32

// NewSurvey returns an empty survey for lines of the schema s.
func NewSurvey(s *schemas.Schema, h *schemas.History) *Survey {
	return newSurvey(newCalendar(s.Zone(), h), timePlace(s))
}

func newSurvey(c calendar, place int) *Survey {
	return &Survey{calendar: c, place: place, days: map[int]*activity{},
		imports: map[string]map[int]int{}, spans: map[[2]int]bool{}, fileDays: map[int]activity{}}
}

// Add notes a line of the named import, with the Unix times at which it was first and last stored.
func (s *Survey) Add(source string, line schemas.Row, firstArrived, arrived int64) {
	w, ok := s.wall(line[s.place])
	stored := wallOf(time.Unix(arrived, 0).In(s.clock))
	switch {
	case !ok:
		return
	case stored.utc().Year() < 2002: // the clock was never set
		stored = never
	case w.day() > stored.day():
		if s.early == nil {
			s.early = newSurvey(s.calendar, s.place)
		}
		s, stored = s.early, never
	}
	if a := s.days[w.day()]; a != nil {
		*a = a.join(lineAt(w, firstArrived, stored))
	} else {
		s.days[w.day()] = new(lineAt(w, firstArrived, stored))
	}
	if s.imports[source] == nil {
		s.imports[source] = map[int]int{}
	}
	s.imports[source][w.day()]++
}

// Cover adds the Days of a file that was imported at the given Unix time. The node's lines may not
// show them, because exports overlap, and because a shop may have no line in a combined file.
func (s *Survey) Cover(spans []Span, imported int64) {
	stored := wallOf(time.Unix(imported, 0).In(s.clock))
	for _, span := range spans {
		s.spans[[2]int{span.First, span.Last}] = true
		for w := range span.closings() {
			line := lineAt(w, imported, stored)
			if earlier, seen := s.fileDays[w.day()]; seen {
				line = line.join(earlier)
			}
			line.first = line.last
			s.fileDays[w.day()] = line
		}
	}
}

// withFileDays returns a copy of the survey in which each closing of a file is a line, from the day
// of the shop's first line. All shops of a combined file therefore agree on its last whole step.
func (s *Survey) withFileDays() *Survey {
	all := *s
	all.days = maps.Clone(s.days)
	first := slices.Min(slices.Collect(maps.Keys(s.days)))
	for d, closing := range s.fileDays {
		if own := s.days[d]; own != nil {
			closing = closing.join(*own)
			closing.first = own.first // a closing is rounded down
		}
		if d >= first {
			all.days[d] = &closing
		}
	}
	return &all
}

// Coverage says which steps are known.
type Coverage struct {
	calendar
	first int
	// arrived holds the Unix time at which the lines of each step from `first` began to arrive. It is
	// 0 for an unknown step. The last step is known.
	arrived []int64
	offset  wallTime // from the start of a step to its date, as for weekly totals dated on Fridays
	// unfinished is the last line if it follows the known steps, and future the first later line
	// that was stored before its day. Both may be 0.
	unfinished, future wallTime
}

// End returns the step after the last known one.
func (c *Coverage) End() int { return c.first + len(c.arrived) }

// Arrived returns the Unix time at which a step's lines began to arrive, or 0 if it is unknown.
func (c *Coverage) Arrived(step int) int64 {
	if step < c.first || step >= c.End() {
		return 0
	}
	return c.arrived[step-c.first]
}

func (c *Coverage) isKnown(step int) bool { return c.Arrived(step) != 0 }

// Day returns the day on which a step starts, counted from 1970.
func (c *Coverage) Day(step int) int { return c.start(step).day() }

// Date formats the time of a step.
func (c *Coverage) Date(step int) string { return c.format(c.start(step) + c.offset) }

// Coverage returns the steps that are known at a time.
func (s *Survey) Coverage(now time.Time) Coverage {
	switch {
	case len(s.days) > 0:
		return s.withFileDays().coverage(now)
	case s.early != nil: // the clock is behind all lines
		return s.early.Coverage(now)
	}
	return Coverage{calendar: s.calendar}
}

func (s *Survey) coverage(now time.Time) Coverage {
	c := Coverage{calendar: s.calendar}
	days := slices.Sorted(maps.Keys(s.days))
	first, last := s.days[days[0]].first, s.days[days[len(days)-1]].last
	for d, a := range cmp.Or(s.early, &Survey{}).days {
		if d > last.day() {
			c.future = min(cmp.Or(c.future, never), a.first)
		}
	}
	c.first = s.stepOf(first)
	summed := s.isSummed(days)
	if summed && s.length > day && s.length < 30*day {
		c.offset = last - s.start(s.stepOf(last))
	}
	until, next := s.knownUntil(days, summed, wallOf(now.In(s.clock))), 0
	for step := c.first; s.start(step).day() <= last.day(); step++ {
		from, to := s.start(step), s.start(step+1)
		for days[next] < from.day() {
			next++
		}
		// The total of a week has one date, but covers all its days.
		known := summed && s.length > day && days[next] < to.day() &&
			s.days[days[next]].stored.day() >= to.day()-1
		c.arrived = append(c.arrived, 0)
		if known || covers(until, from, to) {
			c.arrived[step-c.first] = max(s.days[days[next]].arrived, 1)
		}
	}
	for len(c.arrived) > 0 && !c.isKnown(c.End()-1) {
		c.arrived = c.arrived[:len(c.arrived)-1]
	}
	if s.stepOf(last) >= c.End() {
		c.unfinished = last
	}
	return c
}

func covers(until map[int]wallTime, from, to wallTime) bool {
	for d := from.day(); d <= (to - 1).day(); d++ {
		if until[d] < min(to, wallTime(d+1)*day) {
			return false
		}
	}
	return true
}

// isSummed reports whether the rows of each step have one time, as totals per step do.
func (s *Survey) isSummed(days []int) bool {
	for i, d := range days {
		a := s.days[d]
		if s.length < day && a.between || s.length >= day && a.first != a.last ||
			i > 0 && s.stepOf(s.days[days[i-1]].last) == s.stepOf(a.first) {
			return false
		}
	}
	return true
}

// knownUntil returns, for each covered day, the time up to which no line is missing.
func (s *Survey) knownUntil(days []int, summed bool, present wallTime) map[int]wallTime {
	spans := maps.Clone(s.spans)
	for _, has := range s.imports {
		for _, span := range spansOf(has) {
			spans[[2]int{span.First, span.Last}] = true
		}
	}
	until := map[int]wallTime{}
	for span := range spans {
		for d := max(span[0], days[0]); d <= min(span[1], days[len(days)-1]); d++ {
			until[d] = wallTime(d+1) * day
		}
	}
	for i, d := range days {
		switch last := s.days[d].last; {
		case until[d+1] != 0:
		case summed && s.length < day && i == len(days)-1:
			until[d] = min(s.start(s.stepOf(last)+1), max(s.days[d].stored, last))
		case !s.isFinished(days[:i+1], max(present, s.days[d].stored)):
			until[d] = last
		}
	}
	if s.length > day && !summed {
		coverClosedWeekdays(until, days)
	}
	return until
}

// coverClosedWeekdays covers the weekdays that never have a line. A shop that is closed on Sundays
// exports nothing for them, and would otherwise never finish a week.
func coverClosedWeekdays(until map[int]wallTime, days []int) {
	var open [7]bool
	for _, d := range days {
		open[d%7] = true
	}
	for d := days[0] - 6; d <= days[len(days)-1]+6 && len(days) > 7; d++ {
		if !open[d%7] {
			until[d] = wallTime(d+1) * day
		}
	}
}

// closingWeeks is the number of earlier weeks with which the end of a last day is compared.
const closingWeeks = 12

// isFinished reports whether an export that ends on the last of the days has that whole day. With
// times of day, its last line must not be over an hour earlier than on all of the last twelve such
// weekdays. Without them, it must have been imported after that day.
func (s *Survey) isFinished(days []int, present wallTime) bool {
	const minWeekdays = 3
	today := days[len(days)-1]
	var closings, sameWeekday []wallTime
	hasTimes := false
	for i := len(days) - 2; i >= 0 && today-days[i] <= 7*closingWeeks; i-- {
		a := s.days[days[i]]
		closings, hasTimes = append(closings, a.last%day), hasTimes || a.first != a.last
		if (today-days[i])%7 == 0 {
			sameWeekday = append(sameWeekday, a.last%day)
		}
	}
	if !hasTimes {
		return s.days[today].stored.day() > today
	}
	if len(sameWeekday) >= minWeekdays {
		closings = sameWeekday
	}
	midnight, last := wallTime(today)*day, s.days[today].last%day
	return last >= slices.Min(closings)-hour &&
		present >= midnight+min(max(slices.Max(closings), last)+hour, day)
}
