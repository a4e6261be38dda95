package parse

import (
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// NumberCounts collects evidence about a file's number format from its values.
type NumberCounts struct {
	decimalComma, decimalPoint int // counts of numbers that unambiguously use each decimal separator
	commas, points             int // counts of numbers that contain a comma or a point, respectively
}

// Add updates the counts with the text of one number.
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

// Form returns the number format that the counts indicate for a file with the given field
// separator, or "" if they are inconclusive.
func (s *NumberCounts) Form(separator rune) string {
	const minCommas = 20
	// A few stray cells must not make all other numbers a thousand times larger.
	const perStray = 20
	switch {
	case s.decimalComma > 0 && s.decimalPoint > 0:
		return ""
	case s.decimalComma > 0 && s.commas > 0 && s.points > perStray*s.decimalComma,
		s.decimalPoint > 0 && s.points > 0 && s.commas > perStray*s.decimalPoint && separator != ',':
		return ""
	case s.decimalComma > 0 && s.points > 0:
		return dialects.NumbersGroupedByPoint
	case s.decimalComma > 0:
		return dialects.NumbersComma
	case s.decimalPoint > 0 && s.commas == 0:
		return dialects.NumbersPoint
	case s.decimalPoint > 0, separator == ',' && s.commas >= minCommas:
		// The commas in this file's numbers must be thousands separators. They cannot be decimal
		// commas, because the file either uses decimal points or separates its fields with commas.
		return dialects.NumbersGroupedByComma
	}
	return ""
}
