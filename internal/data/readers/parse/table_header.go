package parse

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// maxAbove is the maximum number of lines, such as titles, dates or empty lines, that may precede a
// header.
const maxAbove = 20

// separatorLine consumes a first line such as "sep=;", which Excel uses to declare the separator,
// and adopts that separator unless one is already set.
func (t *Table) separatorLine(text *bufio.Reader) {
	start, _ := text.Peek(5)
	if len(start) < 5 || !strings.EqualFold(string(start[:4]), "sep=") {
		return
	}
	skipLine(text)
	t.before++
	t.sepLine = true
	if t.Separator == 0 {
		t.Separator = rune(start[4])
	}
}

func skipLine(text *bufio.Reader) {
	for {
		if _, err := text.ReadSlice('\n'); !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// findHeader locates the header among the first lines, and returns the number of lines above it. It
// also sets t.Separator, trying all separators unless one is configured.
func (t *Table) findHeader(head []byte, s *schemas.Schema) (above int) {
	try := separators
	if t.Separator != 0 {
		try = []rune{t.Separator}
	}
	width := math.MaxInt
	if s == nil {
		try, width = detectSeparator(head, try)
	}
	t.Separator = try[0]
	start, bestScore := head, 0
	// The fields of each inspected line. They are used only if there is a single candidate
	// separator.
	var lines [][]string
	var scores []int
	looked := maxAbove + 1
	if s == nil && len(try) == 1 {
		looked *= 5
	}
	for line := 0; line < looked && len(head) > 0; line++ {
		for _, comma := range try {
			quotes := newBareQuotes(bytes.NewReader(head), comma, len(head))
			r := csv.NewReader(quotes)
			r.Comma = comma
			fields, _ := r.Read()
			quotes.restore(fields)
			if s == nil && len(fields) == width-1 && hasRowNames(head, comma) {
				fields = slices.Insert(fields, 0, "")
			}
			n := min(headerScore(fields, s), width)
			if n > bestScore {
				bestScore, above, t.Separator = n, line, comma
			}
			lines, scores = append(lines, fields), append(scores, n)
		}
		end := bytes.IndexByte(head, '\n')
		if end < 0 {
			break
		}
		head = head[end+1:]
	}
	if s != nil && bestScore == 0 { // no header was found, so detect the separator from the rows
		try, _ = detectSeparator(start, try)
		t.Separator = try[0]
	}
	if s == nil && len(try) == 1 && bestScore > 0 {
		return validate.FindHeader(lines, scores)
	}
	return above
}

// detectSeparator chooses the separator that gives the most consistent number of fields in the
// first lines of the file. It returns that separator and the number of fields. If no separator
// splits any line, it returns all candidates.
func detectSeparator(head []byte, try []rune) (best []rune, width int) {
	const looked = 5 * maxAbove
	best, width = try, math.MaxInt
	bestCount := 0
	for _, comma := range try {
		lines, seen := map[int]int{}, 0
		for fields := range recordsIn(head, comma) {
			n := len(fields)
			if lines[n]++; n > 1 && (lines[n] > bestCount || lines[n] == bestCount && n > width) {
				best, width, bestCount = []rune{comma}, n, lines[n]
			}
			if seen++; seen == looked {
				break
			}
		}
	}
	return best, width
}

// headerScore rates how likely a line is to be the header. Each distinct column name from schema s
// scores 2 points, or 1 point if its letter case differs. Without a schema, each non-empty field
// scores 1 point. So does an empty first field, because pandas and R leave the first column
// unnamed.
func headerScore(fields []string, s *schemas.Schema) (n int) {
	seen := map[string]bool{}
	for i, name := range fields {
		name = schemas.Composed(strings.TrimSpace(name))
		switch {
		case s == nil && (name != "" || i == 0 && !isBlank(fields)):
			n++
		case s == nil, seen[name]:
		case schemas.FieldIndex(s, name) >= 0, slices.Contains(s.Ignore, name):
			n += 2
		case schemaName(name, s) != "":
			n++
		}
		seen[name] = true
	}
	return n
}

// ErrTooWide means that a file has more columns than a schema can have. Callers wrap it at the end
// of a sentence, as in "the file has N columns, but ...".
var ErrTooWide = fmt.Errorf("a schema has at most %d columns; export fewer, or write a schema "+
	"with grow: true that lists only those you need", schemas.MaxColumns)

// CheckWidth rejects a header with too many columns, before schema inference spends time and memory
// on them.
func CheckWidth(header []string) error {
	named := 0
	for _, name := range header {
		if name != "" {
			named++
		}
	}
	if named > schemas.MaxColumns {
		return fmt.Errorf("the file has %d columns, but %w", named, ErrTooWide)
	}
	return nil
}

// CheckName returns an error if name cannot be a column name because it is not valid UTF-8.
func CheckName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("column %s: %w", schemas.Quoted(name), validate.ErrEncoding)
	}
	return nil
}
