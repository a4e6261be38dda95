package infer

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// A derived label asks a question about a cell: whether it is one of some values, whether it is
// filled, or how much time has passed.

// deriveLabel makes p a derived label if the caller's options or its values call for one.
func (d *drafter) deriveLabel(p *profile) (derived bool, err error) {
	switch positive := schemas.Composed(d.how.Positive); {
	case p.namesNodes || p.unusable != "" || p.lists:
		return false, nil
	case d.choices.Filled:
		err = d.asCondition(p, schemas.Column{Filled: true})
	case d.choices.Since != "":
		err = d.asElapsedLabel(p)
	case positive != "" && (!p.isBinaryWith(positive) || len(p.nonNullWords()) == 2 && p.isStatus()):
		err = d.asOneOf(p, positive)
	case d.isOneValueOrEmpty(p) && p.pending == nil:
		err = d.asCondition(p, schemas.Column{Filled: true})
	case positive == "" && (p.kind == duration || p.kind == "" && (p.isDurations() || p.isShortClock())):
		p.asDuration()
		d.limitNegatives(p, p.durations, p.values-p.nullWords)
	case p.column.Kind == schemas.Time && !p.clock:
		err = d.dateLabelError(p)
	default:
		return false, nil
	}
	p.column.Required, p.ignored, d.how.Positive = true, "", ""
	return true, err
}

// isOneValueOrEmpty reports whether the column marks some rows, as with "Yes" or nothing.
func (d *drafter) isOneValueOrEmpty(p *profile) bool {
	words := p.nonNullWords()
	return len(words) > 0 && p.hasEmptyCells(d.rows) && p.personal == "" &&
		!slices.ContainsFunc(words, func(word string) bool { return !strings.EqualFold(word, words[0]) })
}

// hasEmptyCells reports whether a column with Filled would read any cell as empty.
func (p *profile) hasEmptyCells(rows int) bool {
	return p.values-p.nullWords+p.errorCells.Failures() < rows
}

// isShortClock reports whether values such as 02:48:40 are mostly too small to be times of day.
func (p *profile) isShortClock() bool {
	const morning = 6 * 60 * 60
	return !p.durations.rejected && p.clock && median(sortedNumbers(p.sampled(schemas.Time))) < morning
}

// asOneOf makes the label true for the values that `positive` lists.
func (d *drafter) asOneOf(p *profile, positive string) error {
	if p.words == nil || p.personal != "" {
		return errors.New("--positive requires a column of classes, such as a status")
	}
	values, missing := p.findValues(positive)
	if missing != "" && schemas.Lists(p.pending, missing) {
		return fmt.Errorf("%s is given to both --positive and --pending", schemas.Quoted(missing))
	}
	if missing != "" {
		known := slices.SortedFunc(maps.Keys(p.words), compareNatural)
		return usererr.WithHint(fmt.Errorf("no row has the value %s, which was given as the positive "+
			"class; the values are %.500s", schemas.Quoted(missing), schemas.QuotedList(known)),
			"pass some of these values to --positive, separated by commas")
	}
	return d.asCondition(p, schemas.Column{OneOf: values})
}

// findValues returns the column's spelling of each value in a comma-separated list, or else the
// first value that the column lacks. A value of the column may itself contain commas.
func (p *profile) findValues(list string) (values []string, missing string) {
	words := slices.SortedFunc(maps.Keys(p.words), compareNatural)
	for parts := strings.Split(list, ","); len(parts) > 0; {
		n, at := len(parts)+1, -1
		for at < 0 && n > 1 {
			n--
			given := schemas.Column{OneOf: []string{strings.TrimSpace(strings.Join(parts[:n], ","))}}
			at = slices.IndexFunc(words, func(word string) bool { return schemas.IsOneOf(&given, word) })
		}
		if at < 0 && strings.TrimSpace(parts[0]) != "" {
			return nil, strings.TrimSpace(parts[0])
		}
		parts = parts[n:]
		if at >= 0 && !slices.Contains(values, words[at]) {
			values = append(values, words[at])
		}
	}
	if values == nil {
		return nil, list
	}
	return values, ""
}

// asCondition makes the label a boolean with the given OneOf or Filled setting. It returns an error
// if the condition has the same result in all rows.
func (d *drafter) asCondition(p *profile, c schemas.Column) error {
	c.Name, c.Kind, c.Pending = p.name, schemas.Boolean, d.choices.Pending
	test := func(text string) float64 {
		var x [1]float64
		// The sample holds an error cell as an empty one.
		if text == "" && !p.hasEmptyCells(d.rows) || schemas.FromText(&c, text, x[:]) != nil {
			return math.NaN()
		}
		return x[0]
	}
	p.column, p.measured = c, nil
	for _, text := range p.sample {
		p.measured = append(p.measured, test(text))
	}
	// The sample may lack a rare value.
	results := slices.Clone(p.measured)
	for word := range p.words {
		results = append(results, test(word))
	}
	if p.values < d.rows {
		results = append(results, test(""))
	}
	for x, result := range []string{"true", "false"} {
		if !slices.Contains(results, float64(x)) {
			return errSingleValue(result)
		}
	}
	return nil
}

func errSingleValue(value string) error {
	return usererr.WithHint(fmt.Errorf("it is %s in every row, so there is nothing to learn", value),
		"export rows with other outcomes too, or choose another label")
}

// asElapsedLabel makes the label the time from the time column to its own date.
func (d *drafter) asElapsedLabel(p *profile) error {
	when := d.timeColumn()
	if p.column.Kind != schemas.Time || p.clock {
		return errors.New("--since requires a label whose values are dates; name any other " +
			"value with --pending VALUE")
	}
	offsets := d.offsetsFrom(p, when)
	switch {
	case len(offsets) == 0:
		return fmt.Errorf("no row has both this date and %s", when.name)
	case d.typicalOffset(p, when) < 0:
		return usererr.WithHint(fmt.Errorf("most of its dates are before %s", when.name),
			"swap the columns: "+dialects.FlagText("label", when.name)+" "+
				dialects.FlagText("since", p.name))
	case offsets[0] == offsets[len(offsets)-1]:
		return errSingleValue("the same time after " + when.name)
	}
	p.measured = d.sampledOffsets(p, when)
	// Dates such as 1970-01-01 must not decide the unit.
	first, _ := slices.BinarySearch(offsets, 0)
	p.asElapsed(offsets[min(first, len(offsets)-1):])
	p.column.Since = when.name
	d.limitNegatives(p, durationRange{low: offsets[0], high: offsets[len(offsets)-1], negative: first},
		len(offsets))
	return nil
}

// limitNegatives sets the range of a label that has the given number of durations, and asks about
// negative ones. If they are few, they stay outside the range, so a job reads them as 0.
func (d *drafter) limitNegatives(p *profile, r durationRange, values int) {
	n := validate.Negatives{Count: r.negative, Values: values, Lowest: r.low,
		Dates: p.column.Since != ""}
	switch {
	case n.AreHarmless():
	case n.AreFew():
		d.questions = append(d.questions, Question{Flag: "as-is", Column: p.name,
			Finding: n.Finding() + ", and would count as 0",
			Hint:    validate.NegativesHint + "; if 0 is right, pass --as-is"})
	default:
		d.questions = append(d.questions, Question{Flag: "as-is", Column: p.name, Finding: n.Finding(),
			Hint: "check its start, which --since names, and its end; if the model should predict " +
				"negative values, pass --as-is"})
	}
	if n.AreFew() {
		r.low = max(r.low, 0)
	}
	p.setElapsedRange(r.low, r.high)
}

// dateLabelError returns the error for a date as the label. Its hint has the flags that work.
func (d *drafter) dateLabelError(p *profile) error {
	p.ignored = "the column is the label"
	label := dialects.FlagText("label", p.name)
	var hints []string
	if when := d.timeColumn(); when != nil && !when.clock && d.typicalOffset(p, when) >= 0 {
		hints = append(hints, "to predict how long it takes, pass "+label+" "+
			dialects.FlagText("since", when.name))
	}
	if p.missing(d.rows) > 0 {
		hints = append(hints, "to predict whether it happens, pass "+label+" --filled")
	}
	if hints == nil {
		hints = []string{"to predict a duration, name its end with --label and its start with --since"}
	}
	return usererr.WithHint(errors.New("the column contains dates"), strings.Join(hints, "; "))
}

// derivesLabel reports whether the label must be derived from the pooled cells of all files as they
// are, rather than from the two values of each file.
func (c *collection) derivesLabel(label *sharedColumn, positive string) bool {
	if c.choices.Filled || c.choices.Since != "" {
		return true
	}
	words, empty := map[string]bool{}, false
	for i, p := range label.in {
		empty = empty || p.hasEmptyCells(c.files[i].rows)
		// A file may write yes and no where the others have their own two words.
		if positive != "" && p.isBoolean() && p.hasWord(positive) == "" {
			continue
		}
		for _, word := range p.nonNullWords() {
			words[strings.ToLower(word)] = true
		}
	}
	switch {
	case label.every(func(p *profile) bool { return p.words == nil }):
		return positive != "" || label.every((*profile).isDates)
	case len(words) == 1 && empty:
		return true
	case positive == "":
		return label.every((*profile).isDates) ||
			label.every(func(p *profile) bool { return !p.durations.rejected })
	}
	return len(words) > 2 || !slices.ContainsFunc(label.in, (*profile).isBoolean) &&
		slices.ContainsFunc(label.in,
			func(p *profile) bool { return len(p.nonNullWords()) == 2 && p.isStatus() }) ||
		strings.Contains(positive, ",") && !words[strings.ToLower(positive)]
}

// isStatus reports whether a label's values are words that a schema may list, and not yes and no.
func (p *profile) isStatus() bool {
	return !p.isBoolean() && !p.fits(schemas.Numeric) && p.personal == "" &&
		!slices.ContainsFunc(p.nonNullWords(),
			func(word string) bool { return !p.mayDisclose(word, p.words[word], MinDraftOwners, true) })
}
