package infer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// This file applies --kind and --keep, which override what the draft has guessed about a column.

// duration is the kind, in --kind only, of a numeric column with values such as 26:48:40.
const duration schemas.Kind = "duration"

var choosableKinds = []schemas.Kind{schemas.Numeric, schemas.Category, schemas.ID, schemas.Text,
	schemas.Boolean, schemas.Time, duration}

// cutKind splits a value of --kind. The column's name may contain an equals sign.
func cutKind(choice string) (column string, kind schemas.Kind) {
	at := strings.LastIndexByte(choice, '=')
	return choice[:max(at, 0)], schemas.Kind(choice[at+1:])
}

// kindColumns returns the columns that --kind names.
func (ch *Choices) kindColumns() (names []string, err error) {
	for _, choice := range ch.Kind {
		name, kind := cutKind(choice)
		if name == "" || !slices.Contains(choosableKinds, kind) {
			return nil, usererr.Usage(fmt.Sprintf("--kind is %q; expected COLUMN=KIND", choice),
				"the kinds are numeric, category, id, text, boolean, time and duration")
		}
		names = append(names, name)
	}
	return names, nil
}

// kindOf returns the kind that the caller chose for a column, or "".
func (ch *Choices) kindOf(column string) schemas.Kind {
	for _, choice := range ch.Kind {
		if name, kind := cutKind(choice); SameName(name, column) {
			return kind
		}
	}
	return ""
}

func (ch *Choices) isKey(column string) bool {
	return slices.ContainsFunc(ch.Key, func(name string) bool { return SameName(name, column) })
}

// namedAsID reports whether the column's name suggests ids, which may mix numbers and words.
func (p *profile) namedAsID() bool {
	h := p.header
	return h.ID || h.Item || h.Code || h.Reference || h.Person || h.Contact
}

// isMeasured reports whether columns of a kind hold numbers or times, and so list no values.
func isMeasured(kind schemas.Kind) bool {
	return kind == schemas.Numeric || kind == schemas.Time || kind == duration
}

// mayBeBoolean reports whether the caller has chosen no other kind.
func (p *profile) mayBeBoolean() bool { return p.kind == "" || p.kind == schemas.Boolean }

// applyKind gives the column the kind that the caller chose.
func (p *profile) applyKind(rows int) error {
	if p.unusable != "" || p.lists || p.rounded && !isMeasured(p.kind) {
		return errors.New(cmp.Or(p.ignored, "it contains lists, or numbers that have lost digits"))
	}
	p.column, p.measured = schemas.Column{Name: p.name, Kind: p.kind}, nil
	switch {
	case p.values == p.nullWords:
		return errors.New("it has no such values")
	case p.kind == schemas.Numeric && p.fits(schemas.Numeric):
		p.asNumeric()
	case p.kind == schemas.Numeric:
		return usererr.WithHint(fmt.Errorf("it has values such as %s", schemas.Quoted(p.firstNonNumber)),
			"name the file's number format with --numbers, or list such values in --missing")
	case p.kind == duration && !p.durations.rejected:
		p.asDuration()
	case p.kind == schemas.Time && (p.fits(schemas.Time) || p.numbersAreTimes()):
	case p.kind == schemas.Boolean && p.isBoolean():
	case p.kind == schemas.Text && !p.numbers && !p.booleans:
		p.asText()
	case p.kind == schemas.ID, p.kind == schemas.Category:
		p.asListOrHash(rows, p.kind == schemas.Category)
	default:
		return usererr.WithHint(errors.New("some of its values are not of that kind"),
			"export them in a format that choir reads, list them in --missing, or choose another kind")
	}
	if isMeasured(p.kind) || p.public {
		p.personal = ""
	}
	p.ignored, p.optional = "", false
	return nil
}

// asListOrHash makes the column a category if `list` is set and its values may be listed, and
// otherwise a hashed id. Like any list, the category must still pass collection.withhold.
func (p *profile) asListOrHash(rows int, list bool) {
	p.vouched = p.public
	if list && p.asCategory(rows) {
		return
	}
	p.asHashedID(rows)
	p.unlisted = list && !p.public
}

// keep makes the column an input.
func (p *profile) keep(rows int) error {
	switch {
	case p.kind == "" && p.personal != "" && !p.fits(schemas.Time) && !p.rounded:
		names := p.header.Person && p.header.Name
		few := p.words != nil && len(p.words) <= fewIDs && p.digits < p.values
		p.asListOrHash(rows, p.public || few && !p.identifiesCustomers() && !names)
		p.unlisted = p.unlisted || few && names && !p.public
	case p.ignored == "":
	case p.hasPhrases():
		p.asText()
	case p.column.Kind == "", p.column.Kind == schemas.Time, p.rounded && !p.optional:
		return usererr.WithHint(fmt.Errorf("--keep: column %s cannot be an input: %s", p.name, p.ignored),
			"omit --keep, or say what the column holds with "+dialects.FlagText("kind", p.name+"=KIND"))
	}
	p.ignored = ""
	return nil
}

// hideRemarks profiles the files again without the remarks in columns that mostly hold numbers or
// dates.
func (c *collection) hideRemarks() error {
	for _, e := range c.files {
		for _, p := range e.columns {
			isCondition := SameName(p.name, c.options.Label) && (c.choices.Filled || e.how.Positive != "")
			amounts := !p.namedAsID() && !c.choices.isKey(p.name)
			if !e.piped && p.kind == "" && !isCondition &&
				(amounts && p.hasRemarksAmong(schemas.Numeric) || p.hasRemarksAmong(schemas.Time)) {
				c.remarked = append(c.remarked, p.name)
			}
		}
	}
	if c.remarked == nil {
		return nil
	}
	for _, e := range c.files {
		if err := c.profileFile(e); err != nil {
			return err
		}
	}
	return nil
}

func (p *profile) hasRemarksAmong(kind schemas.Kind) bool {
	wanted := p.candidate(kind)
	if !wanted.rejected {
		return false
	}
	isRemark := func(text string) bool {
		return schemas.IsRemark(text) && (!isReferences(text) || isGap(text))
	}
	misfits := func(text string) bool {
		return kind == schemas.Numeric && hasLeadingZero(text) || !p.probe.Accepts(wanted.schema, text) ||
			kind == schemas.Time && schemas.ParseNumber(text, new(float64)) == nil
	}
	if p.words != nil && len(p.words) <= fewIDs ||
		p.hasSampled(func(text string) bool { return !isRemark(text) && misfits(text) }) {
		return false
	}
	values := p.distinct(sampleRows)
	all := len(values)
	values = slices.DeleteFunc(values, isRemark)
	return len(values) < all && len(values) > max(fewIDs, all/2)
}
