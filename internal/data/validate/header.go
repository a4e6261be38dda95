package validate

import (
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/schemas"
)

// FindHeader returns which of a table's first lines is its header, given how many names each could
// hold. Titles above it hold fewer than the rows do. A row may hold more, if there are notes beside
// it, so the fullest line wins only if it is unlike the rows below it.
func FindHeader(lines [][]string, scores []int) int {
	const maxAbove = 20
	near := scores[:min(len(scores), maxAbove+1)]
	fullest := slices.Index(near, slices.Max(near))
	if endsInRow(lines, scores, fullest) {
		return FindHeader(lines[:fullest], scores[:fullest])
	}
	typical := slices.Sorted(slices.Values(scores))[3*len(scores)/4]
	enough := min(max(typical, 1), near[fullest])
	if l := compareLine(lines[fullest], lines[fullest+1:]); l.words > 0 ||
		len(l.numbers)+l.repeated == 0 {
		return fullest
	}
	at := slices.IndexFunc(near, func(n int) bool { return n >= enough })
	if l := compareLine(lines[at], lines[at+1:]); l.words > 0 || !l.isData() {
		return at
	}
	for i := range at { // many rows have notes; the names stand side by side, above most columns
		if n := near[i]; 2*n > near[at] && !slices.Contains(lines[i][:min(n, len(lines[i]))], "") &&
			compareLine(lines[i], lines[i+1:]).words > 0 {
			return i
		}
	}
	return at
}

// endsInRow reports whether a line is the last with values, and a row. Nothing below it can show
// that, so it must have a number, or a word of the lines above.
func endsInRow(lines [][]string, scores []int, at int) bool {
	filled := func(score int) bool { return score > 0 }
	if !slices.ContainsFunc(scores[:at], filled) || slices.ContainsFunc(scores[at+1:], filled) {
		return false
	}
	return slices.ContainsFunc(lines[at], isNumber) ||
		compareLine(lines[at], lines[:at]).repeated > 0
}

// CheckHeader returns the warning about a header that no schema confirms, or nil. rows are the
// first below it. above says that there are lines above it.
func CheckHeader(line int, header []string, rows [][]string, above bool) *Warning {
	l := compareLine(header, rows)
	w := &Warning{Kind: BadHeader, Level: Certain, Line: line}
	switch {
	case l.words == 0 && l.isData() && above:
		w.Message = "the first full line looks like a row of data, so the header is incomplete " +
			"or has two rows"
		w.Hint = "give each column one name, all in one line"
	case l.words == 0 && l.isData():
		w.Message = "the header is missing: the file begins with a row of data"
		w.Hint = "put a line with the columns' names above it"
	case HasSecondHeaderRow(header, rows):
		w.Message = "the header has two rows: the next line has words where the rows have numbers"
		w.Hint = "give each column one name, all in one line; --skip-bad 1 leaves out a row " +
			"of units"
	default:
		return nil
	}
	return w
}

// HasSecondHeaderRow reports whether the first of some rows goes on with the header, as with units
// under the names. One word alone may be a typing error.
func HasSecondHeaderRow(header []string, rows [][]string) bool {
	if len(rows) < 3 || hasTotalWord(rows[0]) || slices.Equal(rows[0], header) {
		return false
	}
	l := compareLine(rows[0], rows[1:])
	return len(l.numbers) == 0 && l.repeated == 0 && l.words > 0 &&
		(l.words > 1 || l.others == 0 || slices.Contains(header[1:], ""))
}

// lineStats say how a line compares with the rows below it.
type lineStats struct {
	words    int      // words above numbers or dates
	numbers  []string // numbers or dates above such
	repeated int      // words that recur below
	others   int      // words that do not, although their columns repeat their values
}

func compareLine(line []string, rows [][]string) (l lineStats) {
	rows = rows[:min(len(rows), 200)]
	for k, cell := range line {
		if cell = strings.TrimSpace(cell); cell == "" {
			continue
		}
		numbers, words, seen := 0, 0, map[string]bool{}
		for _, row := range rows {
			if k >= len(row) || slices.Equal(row, line) && len(line) > 1 && !isNumber(cell) {
				continue // joined files repeat their header
			}
			text := strings.TrimSpace(row[k])
			if isNumber(text) {
				numbers++
			} else if isWord(text) {
				words, seen[text] = words+1, true
			}
		}
		switch numeric := numbers > 0 && numbers >= 2*words; {
		case numeric && isNumber(cell):
			l.numbers = append(l.numbers, cell)
		case numeric && isWord(cell):
			l.words++
		case seen[cell]:
			l.repeated++
		case 2*len(seen) <= words && words > 0:
			l.others++
		}
	}
	return l
}

// isData reports whether the line looks like a row. Numbers can be names if they count in equal
// steps, as years do, and the columns of an array.
func (l lineStats) isData() bool {
	if len(l.numbers) == 0 {
		return l.repeated > 0 && l.others == 0
	}
	if l.repeated > 0 || len(l.numbers) < 2 {
		return l.repeated > 0 || l.others == 0
	}
	var last, step float64
	for i, text := range l.numbers {
		x, decimals, ok := parseLenient(text, false)
		if !ok { // months as columns stand beside a name
			return l.others == 0
		}
		if i == 1 {
			step = x - last
		}
		if decimals > 0 || i > 0 && (step <= 0 || x-last != step || len(l.numbers) == 2 && step != 1) {
			return l.others < 2
		}
		last = x
	}
	return false
}

// isNumber reports whether a cell is a number, a date or a time.
func isNumber(text string) bool {
	if _, _, ok := parseLenient(text, false); ok {
		return true
	}
	return text != "" && (isDigit(text[0]) || text[0] == '-') && isDigit(text[len(text)-1]) &&
		strings.Trim(text, "0123456789.,:/+- TeE") == "" || len(text) > 10 && isDigit(text[0]) &&
		strings.Trim(text, "0123456789.:- T") == "Z"
}

// isWord reports whether a cell has letters, and is neither a number nor a word for a missing one.
func isWord(text string) bool {
	return strings.ContainsFunc(text, unicode.IsLetter) && !isNumber(text) &&
		!schemas.IsMissingWord(text)
}
