package infer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// A label is usable if at most one row in this many has a value that its schema withholds.
const rowsPerUnlisted = 10

// withhold is the last step of a draft. It applies mayDisclose to every list in the schema, and
// then limits the number of items.
func (c *collection) withhold(all *drafter, out *Draft) error {
	s, owner := out.Schema, all.suggestOwner(out.Schema)
	var lists []*profile
	for _, column := range s.Columns {
		if column.Owner {
			owner = column.Name
		}
		if (column.Name == s.Label || column.Cancelled) && column.OneOf != nil {
			lists = append(lists, c.column(column.Name).all)
		}
		if len(column.Categories) == 0 || column.Part != "" {
			continue
		}
		p := c.column(column.Name).all
		if yesNo := p.name == s.Label && p.isBoolean(); !yesNo && !p.public && !p.listsRange {
			lists = append(lists, p)
		}
	}
	who := all.person
	if customers := all.customerColumns(); len(customers) > 0 { // even if they are few, or an input
		who = all.likeliestCustomer(customers)
	}
	if owner != "" {
		who = c.column(owner).all
	} else if who != nil && 2*who.values < all.rows && !c.events {
		who = nil
	}
	counter, err := c.countAllSupport(all, who, lists)
	if err != nil {
		return err
	}
	for _, p := range lists {
		c.withholdFrom(out, p, counter)
	}
	if s.Baskets {
		listFrequentItems(out, c.column(s.Label).all)
	}
	return nil
}

func (c *collection) withholdFrom(out *Draft, p *profile, counter *supportCounter) {
	s := out.Schema
	column, label := &s.Columns[schemas.ColumnIndex(s, p.name)], p.name == s.Label
	if column.Cancelled {
		guardStatuses(out, p, counter)
		return
	}
	if column.OneOf != nil {
		listNegatives(out, p, counter)
		if c.guessesYes {
			askAboutRareYes(out, p, counter)
		}
		return
	}
	if label && c.suggests { // see FromReader
		return
	}
	var listed, withheld []string
	covered := 0
	asIDs := p.idCounts()
	asCategories := p.counts()
	for _, value := range column.Categories {
		// An import rejects a class such as None unless it is listed. The words for a purchase come
		// from the caller or from a fixed vocabulary.
		if label && schemas.IsMissingWord(value) || schemas.Lists(column.Purchase, value) ||
			p.mayDisclose(value, counter.count(p, value), MinDraftOwners, label) {
			listed = append(listed, value)
			covered += cmp.Or(asIDs[value], asCategories[value])
		} else {
			withheld = append(withheld, value)
		}
	}
	if withheld == nil {
		return
	}
	rows := p.values - p.nullWords
	needed := 2*covered < rows
	if label { // only a basket recommender serves unlisted values
		needed = !s.Baskets || len(listed) < 2
	}
	// A party's draft is merged with others, which may list more. This one is evaluated as it is.
	if label && !c.single && needed && (len(listed) < 2 || (rows-covered)*rowsPerUnlisted > rows) {
		out.Questions = append(out.Questions, publicValuesQuestion(p.name,
			fmt.Sprintf("%d of %d rows have a value that fewer than %d %s have or that may be personal",
				rows-covered, rows, MinDraftOwners, counter.unit()),
			withheld, "export more rows, or merge rare values"))
		return
	}
	if label {
		out.allLabels = column.Categories
	}
	if column.Kind == schemas.Category {
		column.Open = !label && !column.Key
	}
	schemas.SetList(s, column, listed)
	text := DescribeWithheld(p.name, counter.unit(), withheld)
	if needed {
		out.Warnings = append(out.Warnings, text)
	} else {
		out.Remarks = append(out.Remarks, text)
	}
}

// askAboutRareYes asks before a schema names a rare value that the draft chose as the positive class.
func askAboutRareYes(out *Draft, p *profile, counter *supportCounter) {
	yes := out.Schema.LabelColumn().OneOf[0]
	if !p.public && !p.mayDisclose(yes, counter.count(p, yes), MinDraftOwners, true) {
		out.Questions = append(out.Questions, publicValuesQuestion(p.name,
			"the schema must name the positive class, which is rare or may be personal", []string{yes},
			"choose the class with --positive VALUE"))
	}
}

// publicValuesQuestion asks about values that a schema can neither list nor do without.
func publicValuesQuestion(column, finding string, values []string, otherwise string) Question {
	return Question{Flag: "public-values", Column: column,
		Finding: finding + ", such as " + schemas.QuotedList(values[:min(len(values), 3)]),
		Hint: "pass " + dialects.FlagText("public-values", column) + " if all nodes may see the " +
			"column's values; otherwise " + otherwise}
}

// listNegatives sets the label's NoneOf to the values that may leave their owner. It sets none
// if they are too many for a status, or if that would leave many false rows pending.
func listNegatives(out *Draft, p *profile, counter *supportCounter) {
	const maxStatuses = 50
	label := out.Schema.LabelColumn()
	words := slices.DeleteFunc(slices.SortedFunc(maps.Keys(p.words), compareNatural),
		func(v string) bool { return schemas.IsEmptyCell(label, v) || schemas.IsOneOf(label, v) })
	var listed, withheld []string
	for _, word := range words {
		if len(listed) <= maxStatuses && !schemas.Lists(listed, word) && schemas.Readable(word) &&
			(p.public || schemas.IsBoolean(word) ||
				p.mayDisclose(word, counter.count(p, word), MinDraftOwners, true)) {
			listed = append(listed, word)
		}
	}
	rows, unlisted := 0, 0
	for _, word := range words {
		rows += p.words[word]
		if !schemas.Lists(listed, word) {
			withheld, unlisted = append(withheld, word), unlisted+p.words[word]
		}
	}
	if len(listed) > maxStatuses || unlisted*rowsPerUnlisted > rows {
		return
	}
	label.NoneOf = listed
	if withheld != nil {
		out.Warnings = append(out.Warnings, describeRare(p.name,
			"the schema withholds, and so treats as pending,", counter.unit(), withheld))
	}
}

// DescribeWithheld tells the owner which values a draft omits. `unit` names what was counted.
func DescribeWithheld(column, unit string, values []string) string {
	return describeRare(column, "the schema withholds, and the shared model will not learn,", unit,
		values)
}

func describeRare(column, effect, unit string, values []string) string {
	const maxShown = 10
	shown := schemas.QuotedList(values[:min(len(values), maxShown)])
	if len(values) > maxShown {
		shown += ", …"
	}
	return fmt.Sprintf("column %s: %s %s that fewer than %d %s have or that may be personal: %s; if "+
		"the column's values are public, pass %s", column, effect, format.Count(len(values), "value"),
		MinDraftOwners, unit, shown, dialects.FlagText("public-values", column))
}

// WithAllLabels returns a draft's schema with the withheld values of its label, so that a local
// evaluation skips no rows.
func WithAllLabels(d *Draft) *schemas.Schema {
	if d.allLabels == nil {
		return d.Schema
	}
	s := *d.Schema
	s.Columns = slices.Clone(s.Columns)
	schemas.SetList(&s, s.LabelColumn(), d.allLabels)
	return &s
}
