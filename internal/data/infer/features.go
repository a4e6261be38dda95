package infer

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// Thresholds on the fraction of the label's variance that a single column explains.
const (
	// Ignore an id column that explains less than this fraction of the label's variance, because it
	// would only cause overfitting.
	minExplained = .02
	// In classification, suspect label leakage if a column explains more than this fraction of the
	// label's variance.
	leakShare = .7
	// In regression, suspect label leakage only above this fraction. It is higher than in
	// classification, because strong predictors are often legitimate.
	leakShareOfRank = .99
)

// rowsPerID is the minimum average number of rows per id for an id column to be a useful feature.
const rowsPerID = 3

// chooseFeatures adds the label and the useful feature columns to the schema, and ignores the rest.
func (d *drafter) chooseFeatures(label *profile, out *Draft) error {
	if label.column.Kind == schemas.Text {
		return d.chooseTextInputs(label, out)
	}
	target, when := newTarget(label), d.timeColumn()
	if group := d.groupColumn(); group != nil {
		target.countGroupsOnce(group, when)
	}
	for _, p := range d.columns {
		if p.column.Kind == schemas.Time && when != nil && p != when && (p.ignored == "" || p.kept) {
			d.measureFrom(p, when)
		}
	}
	others := slices.DeleteFunc(slices.Clone(d.columns),
		func(p *profile) bool { return p == label || p.ignored != "" && !p.kept })
	for _, p := range others {
		p.detectCodes(d.rows)
	}
	enough := slices.ContainsFunc(others,
		func(p *profile) bool { return p.isPlainFeature() || p.column.Kind == schemas.Text })
	for _, p := range d.columns {
		if p != label {
			p.score = target.explainedBy(p)
		}
	}
	for _, p := range others {
		p.choose(p.score, enough)
		if p.kept {
			if err := p.keep(d.rows); err != nil {
				return err
			}
		}
		if p.ignored == "" && !p.kept {
			p.askAboutLeak(p.score, label, out)
		}
	}
	bare := !slices.ContainsFunc(others,
		func(p *profile) bool { return p.ignored == "" && !p.oneDay })
	for _, p := range d.columns {
		// The column that assigns rows to nodes can become a feature only if the schema is drafted
		// for several nodes, as in `choir try`.
		if p.namesNodes && d.joint && !p.owner && !p.excluded && !p.group {
			p.listNodes(d.rows)
		}
		p.column.Remarks = p.hasRemarks && isMeasured(p.column.Kind) // also in a suggestion
		switch {
		case p.ignored == "", bare && p.optional:
			out.take(p)
		case p.hasPhrases() && !p.excluded:
			p.asText()
			out.ignore(Ignored{p.name, "the column contains short texts, which may be names", &p.column})
		// Ignore the column, but suggest a definition that the user can add to the schema. Only
		// definitions without a list of categories are suggested.
		case p.suggested, p.optional && p.column.Categories == nil && p.column.Kind != schemas.Time:
			out.ignore(Ignored{p.name, p.ignored, &p.column})
		default:
			out.ignore(Ignored{p.name, p.ignored, nil})
		}
	}
	if when != nil {
		d.addTimeParts(when, out)
	}
	if label.column.Kind == schemas.ID && !hasSequence(out.Schema) {
		out.Questions = append(out.Questions, Question{Column: label.name,
			Finding: fmt.Sprintf("the label has more than %d distinct values, so it cannot be predicted "+
				"as a class", schemas.MaxCategories),
			Hint: "if it is a number, pass " + dialects.FlagText("kind", label.name+"=numeric") +
				", and --pending VALUE for each remark; if it names purchased items, pass --baskets"})
	}
	return nil
}

// hasSequence reports whether a schema has a list of ids, from which a model can recommend.
func hasSequence(s *schemas.Schema) bool {
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Sequence })
}

// hasPhrases reports whether a column that seemed to hold ids holds short texts instead. The main
// sign is that most values contain several words.
func (p *profile) hasPhrases() bool {
	return p.column.Kind == schemas.ID && p.personal == "" && !p.header.ID && !p.header.Reference &&
		!p.numbers && 2*p.digits < p.values && 2*p.blanks >= p.values
}

// listNodes handles the column that says which shop (node) each row belongs to. If there are only a
// few shops, it makes this column a feature. The federated model can then adapt its predictions to
// each shop, as the shops' local models do.
func (p *profile) listNodes(rows int) {
	const maxShops, rowsPerShop = 100, 10
	shops := len(p.words)
	plain := schemas.Readable(p.name) && p.unusable == "" && !p.lists && !p.booleans && !p.rounded
	few := shops > 1 && shops <= min(maxShops, rows/rowsPerShop)
	if !p.aboutPeople() && plain && few && p.asCategory(rows) {
		// Use the column as a feature. Let it accept unlisted values (an open category), because
		// more shops may join later.
		p.ignored, p.column.Open = "", true
	}
}

// choose marks the column as ignored if it is unlikely to be a useful feature. Weak columns are
// kept if the file has no usable features other than ids. The caller indicates this case by passing
// false for `enough`.
func (p *profile) choose(explained float64, enough bool) {
	switch kind := p.column.Kind; {
	case p.ignored != "":
	case !enough, p.kind != "":
	case kind == schemas.Sequence:
		p.ignore("the column contains lists of ids")
	case p.personal != "" &&
		(p.words == nil || len(p.words) > fewWords || explained < minExplained):
		p.ignore(personalReason(p.personal))
	case kind == schemas.ID && explained < minExplained:
		p.ignore("the ids in this column do not help to predict the label")
	case kind == schemas.ID && rowsPerID*len(p.words) > p.values:
		p.ignore("each id in this column has too few rows to learn from")
	case len(p.column.Categories) > 2*fewIDs && explained < minExplained/10:
		p.asHashedID(0)
		p.ignore("the column has many distinct values that do not help to predict the label")
	}
}

// askAboutLeak asks about a column that predicts the label well on its own.
func (p *profile) askAboutLeak(explained float64, label *profile, out *Draft) {
	if explained < leakShare ||
		label.column.Kind == schemas.Numeric && explained < leakShareOfRank {
		return
	}
	out.Questions = append(out.Questions, LeakQuestion(p.name, fmt.Sprintf("possible label leakage: "+
		"this column alone explains %.0f %% of the label's variation", 100*explained)))
}

// addTimeParts adds derived columns for the time components (hour, weekday, month) that vary in the
// file, and suggests the others in out.Parts. The month is added only if the final labels span
// nearly a year, because the model would otherwise meet months that it was not trained on.
func (d *drafter) addTimeParts(when *profile, out *Draft) {
	var first, last time.Time
	hours := false
	for i, x := range sortedNumbers(when.sampled(schemas.Time)) {
		last = d.localTime(when, x)
		if i == 0 {
			first = last
		}
		hours = hours || last.Hour() != first.Hour()
	}
	for _, p := range []struct {
		part             string
		possible, varies bool
	}{
		{schemas.PartHour, hours || when.clock, true},
		{schemas.PartWeekday, !when.clock,
			last.Sub(first) >= day || out.Schema.Features() == 0 && !hours},
		{schemas.PartMonth, !when.clock, last.Sub(first)-schemas.LabelDelay(out.Schema) >= 330*day},
	} {
		c := schemas.Column{Name: d.unusedName(when.name + "_" + p.part), Part: p.part,
			Of: when.name}
		switch {
		case p.possible && p.varies:
			out.Schema.Columns = append(out.Schema.Columns, c)
		case p.possible:
			out.Parts = append(out.Parts, c)
		}
	}
}
