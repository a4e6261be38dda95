package infer

import (
	"math"
	"regexp"
	"slices"

	"choir.example/internal/data/schemas"
)

// durationNames matches the names of columns that hold a length of time rather than a time of day.
var durationNames = regexp.MustCompile(
	`(?i)duration|took|taken|elapsed|wait|delay|interval|spent|` +
		`(lead|handling|response|resolution|processing|transit).?time|time.?to|dauer|时长|耗时|用时`)

// shortDuration matches a duration such as 32:44, which may start with hours or with minutes.
var shortDuration = regexp.MustCompile(`^\d+:[0-5]\d$`)

// durationRange tracks whether all values of a column are durations such as 26:48:40.
type durationRange struct {
	rejected  bool
	low, high float64 // in seconds; the range includes 0
	negative  int     // number of negative values
	// short is true if a value has the form of shortDuration, and other if one is no duration at all.
	short, other bool
}

func (r *durationRange) add(text string) {
	if r.other || schemas.IsMissingWord(text) {
		return
	}
	d, ok := schemas.ParseDuration(text)
	if !ok {
		r.rejected = true
		r.short = shortDuration.MatchString(text)
		r.other = !r.short
		return
	}
	r.low, r.high = min(r.low, d.Seconds()), max(r.high, d.Seconds())
	if d < 0 {
		r.negative++
	}
}

// isDurations reports whether the column holds durations. If all values could also be times of day,
// the column's name decides.
func (p *profile) isDurations() bool {
	if p.kind != "" {
		return p.kind == duration && !p.durations.rejected
	}
	return !p.durations.rejected && p.values > p.nullWords && p.isNoTimeOfDay()
}

func (p *profile) isNoTimeOfDay() bool {
	return !p.fits(schemas.Time) || p.header.Measure || durationNames.MatchString(p.name)
}

// isShortDurations reports whether the column holds durations whose unit is not known. A few
// distinct values, such as the ratios 16:10 and 32:10, are categories instead.
func (p *profile) isShortDurations() bool {
	return p.kind == "" && p.durations.short && p.isNoTimeOfDay() &&
		(p.fits(schemas.Time) || !p.hasFewValues())
}

const shortDurationReason = "a duration such as 32:44 may start with hours or with minutes; " +
	"export it as 32:44:00, or as a number"

// asDuration makes a column of durations numeric.
func (p *profile) asDuration() {
	p.measured = make([]float64, len(p.sample))
	for i, text := range p.sample {
		p.measured[i] = math.NaN()
		if d, ok := schemas.ParseDuration(text); ok {
			p.measured[i] = d.Seconds()
		}
	}
	p.asElapsed(sortedNumbers(append(slices.Clip(p.measured), p.durations.low, p.durations.high)))
}

// asElapsed makes the column numeric, with a unit and a range for the given sorted seconds. The
// unit is the largest one of which a typical value has at least two.
func (p *profile) asElapsed(seconds []float64) {
	var sizes []float64
	for _, x := range seconds {
		if x != 0 {
			sizes = append(sizes, math.Abs(x))
		}
	}
	slices.Sort(sizes)
	p.column = schemas.Column{Name: p.name, Kind: schemas.Numeric, Duration: "days"}
	if slices.ContainsFunc(sizes, func(x float64) bool { return math.Mod(x, secondsPerDay) != 0 }) {
		p.column.Duration = "seconds"
		for _, unit := range []string{"minutes", "hours", "days"} {
			if median(sizes) >= 2*schemas.DurationUnit(unit).Seconds() {
				p.column.Duration = unit
			}
		}
	}
	p.setElapsedRange(seconds[0], seconds[len(seconds)-1])
}

func (p *profile) setElapsedRange(low, high float64) {
	unit := schemas.DurationUnit(p.column.Duration).Seconds()
	p.column.Min, p.column.Max = schemas.PaddedRange(min(math.Floor(low/unit), 0),
		max(math.Ceil(high/unit), 0))
}
