package infer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// doubtfulStatuses matches the statuses that often, but not always, mean that nothing was sold.
var doubtfulStatuses = regexp.MustCompile(`(?i)abandon|expired|draft|delete|trash|fraud|test|error|` +
	`invalid|revers|disput|unavailable|restock|lost|quote|incomplete|abort`)

// sortStatuses returns the statuses that cancel a line: those that the column has, and the usual
// ones of later exports. It also returns the column's unknown statuses, which count as sales.
// `chosen` is Choices.Cancelled. The first result is nil if the column seems to hold no statuses of
// orders.
func (p *profile) sortStatuses(chosen []string) (cancelled, unknown []string) {
	values := p.nonNullWords()
	if p.words == nil { // too many to count
		values = slices.Compact(slices.Sorted(slices.Values(p.sample)))
	}
	cancelled = coltype.CancelledStatuses(values)
	add := func(list *[]string, value string) {
		if len(*list) < schemas.MaxCategories && !schemas.Lists(*list, value) {
			*list = append(*list, value)
		}
	}
	for _, value := range values {
		switch {
		case !schemas.Readable(value):
		case schemas.SaysCancelled(value), schemas.Lists(named(chosen...), value):
			add(&cancelled, value)
		case !schemas.SaysSold(value):
			add(&unknown, value)
		}
	}
	if cancelled == nil && !coltype.MayBeRegion(p.name) {
		// With the column in the schema, an import checks the statuses of later exports.
		cancelled = coltype.CancelledStatuses([]string{"cancelled"})
	}
	return cancelled, unknown
}

// askAboutStatuses asks which of the unknown statuses cancel a line. If the caller has said so, it
// checks that answer instead.
func (c *collection) askAboutStatuses(out *Draft) error {
	unmatched := named(c.choices.Cancelled...)
	for _, column := range out.Schema.Columns {
		if !column.Cancelled {
			continue
		}
		unmatched = slices.DeleteFunc(unmatched,
			func(status string) bool { return schemas.Declares(&column, schemas.Composed(status)) })
		unknown := slices.DeleteFunc(slices.Clone(column.NoneOf), schemas.SaysCancelled)
		if len(unknown) > 0 && c.choices.Cancelled == nil {
			out.Questions = append(out.Questions, statusQuestion(column.Name, unknown))
		}
	}
	if len(unmatched) > 0 {
		return usererr.Usage("--cancelled: no order line has the status "+schemas.Quoted(unmatched[0]),
			"name a value of a column such as status; the flag applies to purchase logs and to "+
				"forecasts from order lines")
	}
	return nil
}

func statusQuestion(column string, unknown []string) Question {
	q := Question{Flag: "cancelled", Column: column, Proposal: []string{None},
		Finding: fmt.Sprintf("these statuses would count as sales, but their meaning is unknown: "+
			"%.300s", schemas.QuotedList(unknown)),
		Hint: "name each status that is no sale with --cancelled VALUE; or pass --cancelled none if " +
			"all are sales"}
	var doubtful, flags []string
	for _, status := range unknown {
		if doubtfulStatuses.MatchString(status) {
			doubtful = append(doubtful, status)
			flags = append(flags, dialects.FlagText("cancelled", status))
		}
	}
	if doubtful != nil {
		q.Proposal = doubtful
		q.Hint = "name each status that is no sale, probably with " + strings.Join(flags, " ") +
			"; or pass --cancelled none if all are sales"
	}
	return q
}

// guardStatuses asks the owner before a cancelled column lists a status that is rare or may be
// personal. It cannot withhold the status, because an import would then refuse the file.
func guardStatuses(out *Draft, p *profile, counter *supportCounter) {
	column := &out.Schema.Columns[schemas.ColumnIndex(out.Schema, p.name)]
	rare := slices.DeleteFunc(slices.Concat(column.OneOf, column.NoneOf), func(status string) bool {
		return p.public || coltype.UsualStatus(status) ||
			p.mayDisclose(status, counter.count(p, status), MinDraftOwners, false)
	})
	if len(rare) > 0 {
		out.Questions = append(out.Questions, publicValuesQuestion(p.name, "to skip cancelled lines, the "+
			"schema must list statuses that are rare or may be personal", rare, "export plain statuses"))
	}
}
