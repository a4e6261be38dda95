package merge

import (
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// broaden converts column c of one draft to its kind in another, if a file with fewer values
// explains the difference. Unlike generalise, it is not for columns that already have stored rows.
func broaden(c *schemas.Column, to schemas.Column, label bool) bool {
	number := to.Kind == schemas.Numeric && !schemas.IsDerived(&to)
	list := len(to.Categories) > 0 && to.Part == ""
	switch {
	case c.Duration != "" && to.Duration != "" && c.Since == to.Since:
		from, unit := schemas.DurationUnit(c.Duration), schemas.DurationUnit(to.Duration)
		if from > unit {
			return false
		}
		to.Min, to.Max = c.Min/float64(unit/from), c.Max/float64(unit/from)
	case c.Kind == schemas.Boolean && !schemas.IsDerived(c) && to.NoneOf != nil: // it reads yes and no
	case schemas.IsDerived(c), c.Part != "", !c.Feature(), !to.Feature():
		return false
	case c.Kind == schemas.Boolean && number:
		to.Min, to.Max = 0, 1
	// A label with two classes more likely lacks --positive.
	case c.Kind == schemas.Boolean && list && slices.ContainsFunc(to.Categories, schemas.IsBoolean) &&
		(!label || len(to.Categories) > 2):
	// Sizes may be 38 and 40 in one file, and also XL in another.
	case c.Kind == schemas.Numeric && list && !label && mixesNumbersAndWords(to.Categories):
	case c.Kind == schemas.Category && list:
		to.Categories, to.Max = c.Categories, float64(len(c.Categories))
	case (c.Kind == schemas.Boolean || c.Kind == schemas.Numeric) && to.Hashed:
	case c.Hashed && to.Kind == schemas.Text && !to.KeepsText():
	default:
		return generalise(c, to)
	}
	to.Shareable = to.Shareable && c.Shareable
	redefine(c, to)
	return true
}

func mixesNumbersAndWords(values []string) bool {
	words := slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		_, err := strconv.ParseFloat(value, 64)
		return err == nil
	})
	return len(words) > 0 && len(words) < len(values)
}

// redefine gives c another definition, but keeps its names and its treatment of empty cells.
func redefine(c *schemas.Column, to schemas.Column) {
	to.Name, to.Aliases, to.Required, to.Inherit = c.Name, c.Aliases, c.Required, c.Inherit
	to.Pending = c.Pending
	*c = to
}
