package validate

import (
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/schemas"
)

// FindHeader returns the index of the header among a table's first lines. scores[i] is the number
// of cells in line i that could be column names.
//
// The line with the highest score is usually the header, because title lines above the header have
// few cells. However, a data row with remarks typed beside it can score higher. So the
// highest-scoring line is chosen only if its cells do not look like the data below it.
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
	// The chosen line looks like data, so remarks beside the table have probably raised its score.
	// Look for an earlier line that names most of the columns.
	for i := range at {
		if n := near[i]; 2*n > near[at] && !slices.Contains(lines[i][:min(n, len(lines[i]))], "") &&
			compareLine(lines[i], lines[i+1:]).words > 0 {
			return i
		}
	}
	return at
}

// endsInRow reports whether lines[at] is the last non-empty line and is a data row rather than a
// header. The last line cannot be compared with rows below it. Instead, it counts as data if it
// contains a number or repeats a word from the lines above.
func endsInRow(lines [][]string, scores []int, at int) bool {
	filled := func(score int) bool { return score > 0 }
	if !slices.ContainsFunc(scores[:at], filled) || slices.ContainsFunc(scores[at+1:], filled) {
		return false
	}
	return slices.ContainsFunc(lines[at], isNumber) ||
		compareLine(lines[at], lines[:at]).repeated > 0
}

// CheckHeader returns a warning if a header looks wrong, and otherwise nil. It is for files that
// have no schema to check the header against. `rows` holds the first rows below the header. `above`
// is true if the file has other lines before the header.
func CheckHeader(line int, header []string, rows [][]string, above bool) *Warning {
	l := compareLine(header, rows)
	w := &Warning{Kind: BadHeader, Level: Certain, Line: line}
	switch {
	case l.words == 0 && l.isData() && above:
		w.Message = "the header seems to be incomplete or split over two rows: the first line that " +
			"fills all columns looks like a row of data"
		w.Hint = "put the column names on a single line, one name per column"
	case l.words == 0 && l.isData():
		w.Message = "the header is missing: the file starts with a row of data"
		w.Hint = "add a first line with the column names"
	case HasSecondHeaderRow(header, rows):
		w.Message = "the header has two rows: the next line has text in columns that otherwise " +
			"hold numbers"
		w.Hint = "put the column names on a single line, one name per column, or skip a row of units " +
			"with --skip-bad 1"
	default:
		return nil
	}
	return w
}

// HasSecondHeaderRow reports whether rows[0] continues the header, for example with units below the
// column names. A single unexpected word is usually not enough, because it may be a typo.
func HasSecondHeaderRow(header []string, rows [][]string) bool {
	if len(rows) < 3 || hasTotalWord(rows[0]) || slices.Equal(rows[0], header) {
		return false
	}
	l := compareLine(rows[0], rows[1:])
	return len(l.numbers) == 0 && l.repeated == 0 && l.words > 0 &&
		(l.words > 1 || l.others == 0 || slices.Contains(header[1:], ""))
}

// lineStats describes how the cells of a line compare with the rows below it.
type lineStats struct {
	// `words` is the number of columns in which this line has a word, but the rows below have
	// numbers or dates.
	words int
	// `numbers` lists this line's numbers and dates. It covers only the columns in which the rows
	// below also have numbers or dates.
	numbers []string
	// `repeated` is the number of words in this line that occur again further down in the same
	// column.
	repeated int
	// `others` counts this line's words that look out of place. A word looks out of place if it
	// never occurs again in a column whose values usually repeat.
	others int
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
				// Skip a row that has no cell in this column. Also skip a row that is identical to
				// the line being examined, because concatenated files repeat their header.
				continue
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

// isData reports whether the line looks like a data row rather than a header. A line of numbers can
// still be a header if the numbers increase in equal steps, like years or array indexes.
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
		// The cell is a date rather than a number. Dates such as months can be column names, so
		// treat the line as a header if another cell looks like a name.
		if !ok {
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

// isWord reports whether a cell contains letters and is neither a number nor a missing-value word.
func isWord(text string) bool {
	return strings.ContainsFunc(text, unicode.IsLetter) && !isNumber(text) &&
		!schemas.IsMissingWord(text)
}
