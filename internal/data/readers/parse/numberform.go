package parse

import (
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// NumberCounts counts the values that show how a file writes numbers.
type NumberCounts struct {
	decimalComma, decimalPoint int // numbers that can have no other decimal sign
	commas, points             int // numbers with that sign anywhere
}

// Add counts the text of a number.
func (s *NumberCounts) Add(text string) {
	if !strings.ContainsAny(text, ".,") {
		return
	}
	text, _ = schemas.CutUnit(text)
	text = joinGroups(text)
	commas, points := strings.Count(text, ","), strings.Count(text, ".")
	s.commas, s.points = s.commas+min(commas, 1), s.points+min(points, 1)
	switch comma := strings.LastIndex(text, ",") > strings.LastIndex(text, "."); {
	case points > 1, comma && commas == 1 && !inGroups(text, ','):
		s.decimalComma++
	case commas > 1, !comma && points == 1 && !inGroups(text, '.'):
		s.decimalPoint++
	}
}

// Merge adds the counts of another column.
func (s *NumberCounts) Merge(other NumberCounts) {
	s.decimalComma += other.decimalComma
	s.decimalPoint += other.decimalPoint
	s.commas += other.commas
	s.points += other.points
}

// Form returns the form of numbers in a file with this separator; empty if it does not show.
func (s *NumberCounts) Form(separator rune) string {
	const minCommas = 20
	switch {
	case s.decimalComma > 0 && s.decimalPoint > 0:
		return ""
	case s.decimalComma > 0 && s.points > 0:
		return dialects.NumbersGroupedByPoint
	case s.decimalComma > 0:
		return dialects.NumbersComma
	case s.decimalPoint > 0 && s.commas == 0:
		return dialects.NumbersPoint
	case s.decimalPoint > 0, separator == ',' && s.commas >= minCommas:
		// Where decimals have a comma, files are separated by semicolons.
		return dialects.NumbersGroupedByComma
	}
	return ""
}
