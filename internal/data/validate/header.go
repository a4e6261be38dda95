package validate

import (
	"slices"
	"strings"
	"unicode"
)

// HeaderAt returns which of a table's first lines is its header, given how many names each could
// hold. Titles above it hold fewer than the rows do. A row may hold more, if there are notes beside
// it, so the fullest line wins only if it is unlike the rows below it.
func HeaderAt(lines [][]string, scores []int) int {
	const mostAbove = 20
	near := scores[:min(len(scores), mostAbove+1)]
	fullest := slices.Index(near, slices.Max(near))
	if endsInRow(lines, scores, fullest) {
		return HeaderAt(lines[:fullest], scores[:fullest])
	}
	usual := slices.Sorted(slices.Values(scores))[3*len(scores)/4]
	enough := min(max(usual, 1), near[fullest])
	if l := look(lines[fullest], lines[fullest+1:]); l.words > 0 || len(l.numbers)+l.repeated == 0 {
		return fullest
	}
	at := slices.IndexFunc(near, func(n int) bool { return n >= enough })
	if l := look(lines[at], lines[at+1:]); l.words > 0 || !l.data() {
		return at
	}
	for i := range at { // many rows have notes; the names stand side by side, above most columns
		if n := near[i]; 2*n > near[at] && !slices.Contains(lines[i][:min(n, len(lines[i]))], "") &&
			look(lines[i], lines[i+1:]).words > 0 {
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
	return slices.ContainsFunc(lines[at], isNumber) || look(lines[at], lines[:at]).repeated > 0
}

// Header returns the doubt about a header that no schema confirms, or nil. rows are the first below
// it. above says that there are lines above it.
func Header(line int, header []string, rows [][]string, above bool) *Doubt {
	l := look(header, rows)
	d := &Doubt{Kind: Names, Level: Sure, Line: line}
	switch {
	case l.words == 0 && l.data() && above:
		d.What = "the first full line looks like a row of data, so the header is incomplete or has " +
			"two rows"
		d.Cure = "give each column one name, all in one line"
	case l.words == 0 && l.data():
		d.What = "the header is missing: the file begins with a row of data"
		d.Cure = "put a line with the columns' names above it"
	case SecondHeader(header, rows):
		d.What = "the header has two rows: the next line has words where the rows have numbers"
		d.Cure = "give each column one name, all in one line; --skip-bad 1 leaves out a row of units"
	default:
		return nil
	}
	return d
}

// SecondHeader reports whether the first of some rows goes on with the header, as with units under
// the names. One word alone may be a stray value.
func SecondHeader(header []string, rows [][]string) bool {
	if len(rows) < 3 || hasWord(rows[0]) || slices.Equal(rows[0], header) {
		return false
	}
	l := look(rows[0], rows[1:])
	return len(l.numbers) == 0 && l.repeated == 0 && l.words > 0 &&
		(l.words > 1 || l.others == 0 || slices.Contains(header[1:], ""))
}

// looks say how a line compares with the rows below it.
type looks struct {
	words    int      // words above numbers or dates
	numbers  []string // numbers or dates above such
	repeated int      // words that recur below
	others   int      // words that do not, although their columns repeat their values
}

func look(line []string, rows [][]string) (l looks) {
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

// data reports whether the line looks like a row. Numbers can be names if they count in equal
// steps, as years do, and the columns of an array.
func (l looks) data() bool {
	if len(l.numbers) == 0 {
		return l.repeated > 0 && l.others == 0
	}
	if l.repeated > 0 || len(l.numbers) < 2 {
		return l.repeated > 0 || l.others == 0
	}
	var last, step float64
	for i, text := range l.numbers {
		x, decimals, ok := number(text, false)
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
	if _, _, ok := number(text, false); ok {
		return true
	}
	return text != "" && (isDigit(text[0]) || text[0] == '-') && isDigit(text[len(text)-1]) &&
		strings.Trim(text, "0123456789.,:/+- TeE") == "" || len(text) > 10 && isDigit(text[0]) &&
		strings.Trim(text, "0123456789.:- T") == "Z"
}

// isWord reports whether a cell has letters, and is neither a number nor a word for a missing one.
func isWord(text string) bool {
	return strings.ContainsFunc(text, unicode.IsLetter) && !isNumber(text) &&
		!slices.Contains([]string{"NA", "N/A", "#N/A", "NULL", `\N`, "NAN", "NONE", "NIL"},
			strings.ToUpper(text))
}
