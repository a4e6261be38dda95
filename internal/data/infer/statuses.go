package infer

import (
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// cancelledStatuses returns the statuses that cancel a line: those that the column has, and the usual
// ones of later exports. It returns nil if the column seems to hold no statuses of orders.
func (p *profile) cancelledStatuses() []string {
	values := p.nonNullWords()
	if p.words == nil { // too many to count
		values = slices.Sorted(slices.Values(p.sample))
	}
	listed := coltype.CancelledStatuses(values)
	for _, value := range values {
		if len(listed) < schemas.MaxCategories && schemas.SaysCancelled(value) &&
			schemas.Readable(value) && !schemas.Lists(listed, value) {
			listed = append(listed, value)
		}
	}
	if listed == nil && !coltype.MayBeRegion(p.name) && p.digits == 0 && !p.isBoolean() {
		// With the column in the schema, an import checks the statuses of later exports.
		return coltype.CancelledStatuses([]string{"cancelled"})
	}
	return listed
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
