package schemas

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A label's cell may say that the outcome is not known yet. Column.NoneOf and Column.Pending decide
// that when a row is stored, so they belong to a table's schema, and jobs do not have them.

// HasPending reports whether some values of a label are pending.
func HasPending(c *Column) bool { return c.NoneOf != nil && !c.Cancelled || c.Pending != nil }

// IsPending reports whether a trimmed cell of a label has a value that says that the outcome is not
// known yet. An empty cell has no value.
func IsPending(c *Column, text string) bool {
	if !HasPending(c) || slices.Contains(c.NoneOf, text) || slices.Contains(c.OneOf, text) {
		return false
	}
	return Lists(c.Pending, text) ||
		c.NoneOf != nil && !isEmptyStatus(text) && !Declares(c, text) && !c.isResult(text)
}

// Declares reports whether a label lists a value as true, false or pending.
func Declares(c *Column, text string) bool {
	return Lists(c.OneOf, text) || Lists(c.NoneOf, text) || Lists(c.Pending, text)
}

// IsOwnPositive reports whether --positive names a word for true that a label with NoneOf lacks, as
// it does for a file in another language.
func IsOwnPositive(c *Column, positive string) bool {
	first, _, _ := strings.Cut(positive, ",")
	return c.NoneOf != nil && positive != "" && !Declares(c, positive) && !Declares(c, first)
}

// isEmptyStatus excepts "None", which is an answer, such as the reason for a return that did not
// happen.
func isEmptyStatus(text string) bool {
	return text == "" || IsMissingWord(text) && !strings.EqualFold(text, "none")
}

// isResult reports whether an unlisted cell of a column with OneOf is the boolean itself. With
// NoneOf, that includes yes, N and 1, unless they could be further statuses like the listed ones.
func (c *Column) isResult(text string) bool {
	if strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
		return !c.listsBooleans()
	}
	confusable := func(status string) bool {
		x, err := parseBoolean(status)
		return len(status) == 1 || isNumber(status, new(float64)) ||
			err == nil && x != oneIf(IsOneOf(c, status))
	}
	return c.NoneOf != nil && !Lists(c.NoneOf, text) && IsBoolean(text) &&
		!slices.ContainsFunc(slices.Concat(c.OneOf, c.NoneOf), confusable)
}

// AddStatuses gives label c the true, false and pending values of another definition of that label,
// except for those that c lists itself.
func AddStatuses(c, from *Column) {
	add := func(list *[]string, values []string) {
		for _, value := range values {
			if !Declares(c, value) && !slices.Contains(c.Categories, value) {
				*list = append(slices.Clip(*list), value)
			}
		}
	}
	add(&c.Pending, from.Pending)
	if from.NoneOf != nil && c.Kind == Boolean && !c.Filled {
		add(&c.OneOf, from.OneOf)
		add(&c.NoneOf, from.NoneOf)
	}
}

// sameQuestion reports whether two columns are true for the same outcome. A label with NoneOf may
// list more or fewer true values than the other, because it never takes an unlisted one for false.
func sameQuestion(a, b *Column) bool {
	if a.NoneOf == nil && b.NoneOf == nil {
		return slices.Equal(a.OneOf, b.OneOf)
	}
	return (a.OneOf == nil || b.OneOf == nil || firstCommon(a.OneOf, b.OneOf) != "") &&
		firstCommon(a.OneOf, b.NoneOf) == "" && firstCommon(a.NoneOf, b.OneOf) == ""
}

// firstCommon returns a value that both lists have, or "".
func firstCommon(a, b []string) string {
	for _, value := range a {
		if Lists(b, value) {
			return value
		}
	}
	return ""
}

func (s *Schema) checkPending(c *Column) error {
	switch {
	case c.NoneOf == nil && c.Pending == nil:
		return nil
	case HasPending(c) && (c.Name != s.Label || c.Kind == ID || c.Key):
		return errors.New("noneOf and pending apply only to a label that is neither an item nor a key; " +
			"a cancelled column may also set noneOf")
	case c.NoneOf != nil && c.OneOf == nil:
		return errors.New("noneOf requires oneOf, which lists the values that make the column true")
	}
	earlier := c.OneOf
	for _, list := range [][]string{c.NoneOf, c.Pending} {
		if list != nil && len(list) == 0 || len(list) > MaxCategories {
			return fmt.Errorf("noneOf or pending has %d values; expected 1 to %d", len(list), MaxCategories)
		}
		if slices.ContainsFunc(list, func(value string) bool { return !Readable(value) }) {
			return errors.New("a value of noneOf or pending is empty, or has leading or trailing spaces")
		}
		if value := firstCommon(list, earlier); value != "" {
			return fmt.Errorf("%s is in more than one of oneOf, noneOf and pending", Quoted(value))
		}
		earlier = slices.Concat(earlier, list)
	}
	return nil
}
