package validate

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/usererr"
)

// Totals detects rows of totals in a table, such as the last row of a sales report. It compares
// each row with the sums of the other rows, so it works in any language.
//
// A row can match a sum by chance, so each candidate row gets a score: -log10 of the probability of
// a chance match. The score depends on how many digits match, how many rows were summed, and
// whether the row looks different from the other rows.
type Totals struct {
	names   []string
	comma   bool
	columns []columnSums
	rows    int // number of rows other than totals, capped at profiledRows
	seen    int // number of rows seen
	last    int // total number of rows in the table; 0 if unknown
	values  []float64
	plain   []float64 // see Row; nil if the current row has none

	opening error // non-nil if the table's first row is a total
	// `first` holds the table's first row if it might be the total of the rows below. Totals.End
	// checks that row once all rows have been summed.
	first []string
	// wordIsCommon is true if an ordinary row contained a word such as Total. Such words then no
	// longer count as evidence of a total.
	wordIsCommon bool
	found        int // number of totals found
	// subtotalBase holds each column's running sum at the last row of totals. A later subtotal
	// covers only the rows since then.
	subtotalBase []float64
}

// columnSums holds the running statistics of one column.
type columnSums struct {
	sum, size, largest float64 // sum, sum of absolute values, and largest absolute value
	n                  int     // count of non-zero numbers
	filled, digits     int     // counts of non-empty cells and of cells that start with a digit
	words              int     // count of non-numeric cells
}

// The score that a row needs to count as a total, and the score that each clue adds.
const (
	minEvidence = 7
	// wordEvidence is added to a row's score if a cell holds only a word such as "Total". If the
	// cell has other words too, as in "Colgate Total", a smaller amount (gapEvidence) is added
	// instead.
	wordEvidence = 5
	// gapEvidence is added if the row lacks a value that all other rows have, or has text in a
	// column of numbers.
	gapEvidence      = 3
	positionEvidence = 1.5
)

// NewTotals returns a detector for rows of totals in a table with the given column names. The other
// arguments are:
//
//   - comma: true if numbers use a decimal comma.
//   - ahead: the table's first non-blank rows.
//   - whole: true if `ahead` holds all rows of the table.
//   - eager: true if the first row counts as a total whenever it exceeds the sum of the other rows
//     in `ahead`. If false, a doubtful first row is checked later, by Totals.End.
func NewTotals(names []string, comma bool, ahead [][]string, whole, eager bool) *Totals {
	fresh := func() *Totals {
		return &Totals{names: names, comma: comma, columns: make([]columnSums, len(names)),
			values: make([]float64, len(names)), subtotalBase: make([]float64, len(names))}
	}
	t, rest := fresh(), fresh()
	if whole {
		t.last = len(ahead)
	}
	if len(ahead) < 2 {
		return t
	}
	rest.last = max(0, t.last-1)
	for _, row := range ahead[1:] {
		// An error here only means that this row is a total and was left out of the sums, so ignore
		// it.
		_ = rest.Row(row, nil)
	}
	rest.read(ahead[0])
	if whole {
		// In a table of just two equal rows, either row looks like the total of the other. So if
		// the table has only two rows, check the first one only if it has a word such as "Total".
		if rest.rows > 1 || hasTotalWord(ahead[0]) {
			t.opening = rest.check(ahead[0], true, "below")
		}
	} else if k := rest.exceeded(); k >= 0 &&
		(eager || hasTotalWord(ahead[0]) || rest.gap(ahead[0])) {
		t.opening = totalError(names[k], "exceeds the sum of the next rows")
	} else if k >= 0 {
		t.first = ahead[0]
	}
	return t
}

// Row processes the next non-blank row. It returns an error if the row is a total.
//
// `plain` may be nil. Otherwise it has the value of each field that the caller has already parsed
// as a number with a decimal point, and NaN for the others. Such a field may be Unprinted, unless
// numbers use a decimal comma.
func (t *Totals) Row(fields []string, plain []float64) error {
	if !t.comma {
		t.plain = plain
	}
	if t.seen++; t.seen == 1 && (t.opening != nil || t.first != nil) {
		t.found += oneIf(t.opening != nil)
		return t.opening
	}
	if t.rows == profiledRows && t.skim(fields) {
		return nil
	}
	if edge := t.seen == t.last; t.read(fields) || edge {
		if err := t.check(fields, edge, "above"); err != nil {
			for k := range t.columns {
				t.subtotalBase[k] = t.columns[k].sum
			}
			t.found++
			return err
		}
	}
	t.add(fields)
	return nil
}

// profiledRows is the number of initial rows used to learn what each column's cells look like.
const profiledRows = 1000

// skim is a fast path for large files, which is used after the first profiledRows rows. It parses
// only the numeric columns. If the row may be a total, skim returns false so that the caller checks
// it fully. Otherwise it adds the row to the column sums and returns true.
func (t *Totals) skim(fields []string) bool {
	if len(fields) < len(t.columns) || t.seen == t.last {
		return false
	}
	for k := range t.columns {
		c := &t.columns[k]
		t.values[k] = 0
		if c.isText() {
			continue
		}
		x, ok := t.plainValue(k)
		if !ok {
			x, ok = parseShort(fields[k])
		}
		if !ok {
			x, _, _ = parseLenient(fields[k], t.comma)
		}
		if room := .5 + .001*math.Abs(x); x != 0 && (math.Abs(x-c.sum) <= room ||
			t.found > 0 && math.Abs(x-c.sum+t.subtotalBase[k]) <= room) {
			return false
		}
		t.values[k] = x
	}
	for k, x := range t.values {
		if x != 0 {
			t.columns[k].add(x)
		}
	}
	return true
}

func (t *Totals) plainValue(k int) (x float64, ok bool) {
	if k >= len(t.plain) {
		return 0, false
	}
	return t.plain[k], !math.IsNaN(t.plain[k])
}

func (c *columnSums) isText() bool { return c.words > 20 && c.n == 0 }

func (c *columnSums) add(x float64) {
	size := math.Abs(x)
	c.sum, c.size, c.n = c.sum+x, c.size+size, c.n+1
	if size > c.largest {
		c.largest = size
	}
}

// Found returns the number of totals found so far. It returns 0 if t is nil.
func (t *Totals) Found() int {
	if t == nil {
		return 0
	}
	return t.found
}

// End returns an error if the first row has turned out to be the total of all others.
func (t *Totals) End() error {
	if t.first == nil {
		return nil
	}
	first := t.first
	t.first = nil
	t.plain = nil
	t.read(first)
	return t.check(first, true, "below")
}

// read parses a row into t.values and reports whether any value may be its column's total or
// subtotal.
func (t *Totals) read(fields []string) (near bool) {
	for k := range t.columns {
		c := &t.columns[k]
		t.values[k] = math.NaN()
		if k >= len(fields) || c.isText() {
			continue
		}
		x, ok := t.plainValue(k)
		if !ok {
			x, _, ok = parseLenient(fields[k], t.comma)
		}
		if ok {
			room := .5 + .001*math.Abs(x)
			t.values[k] = x
			near = near || x != 0 && (math.Abs(x-c.sum) <= room || t.found > 0)
		}
	}
	return near
}

func (t *Totals) add(fields []string) {
	study := oneIf(t.rows < profiledRows)
	t.rows += study
	t.wordIsCommon = t.wordIsCommon || t.last > 0 && t.rows < 100 && hasTotalWord(fields)
	for k, text := range fields[:min(len(fields), len(t.columns))] {
		if text == "" {
			continue
		}
		c, x := &t.columns[k], t.values[k]
		if study > 0 {
			c.filled++
			c.digits += oneIf(isDigit(Printed(text, x)[0]))
		}
		if math.Abs(x) > 0 {
			c.add(x)
		} else if math.IsNaN(x) {
			c.words++
		}
	}
}

// check returns an error if the current row (t.values) is a total. Set `edge` to true for the
// table's first or last row. `where` is used in the error message, and says whether the summed rows
// are "above" or "below" this row.
func (t *Totals) check(fields []string, edge bool, where string) error {
	best, evidence, others, large := -1, 0.0, 0.0, false
	// `tried` counts the columns that were compared with their sums. `agree` counts the columns
	// that matched.
	tried, agree := 0, 0
	for k := range t.columns {
		c, x := &t.columns[k], t.values[k]
		if math.IsNaN(x) || x == 0 || c.n < min(2, max(1, t.rows)) {
			continue
		}
		large = large ||
			c.n >= minDistinct && math.Abs(x) > 1.5*c.largest && math.Abs(x) > .9*c.size
		e := t.evidence(fields, k, 0)
		// After an earlier row of totals, this row may be the subtotal of the rows since then.
		if t.found > 0 {
			e = max(e, t.evidence(fields, k, t.subtotalBase[k]))
		}
		tried, agree = tried+1, agree+oneIf(e > 0)
		if e != 0 {
			others += min(e, evidence)
		}
		if e > evidence {
			best, evidence = k, e
		}
	}
	if best < 0 && !edge {
		return nil
	}
	if share := float64(agree) / float64(tried); best >= 0 && share < .1 {
		// Fewer than a tenth of the columns match their sums. In a wide table that can happen by
		// chance, so lower the score.
		evidence, others = evidence+math.Log10(share), 0
	}
	word, gap := !t.wordIsCommon && hasTotalWord(fields), t.gap(fields)
	alone := word && hasOnlyTotalWord(fields)
	// The best-matching column contributes its full score. The other columns contribute only half
	// of theirs, because columns such as quantity and amount are correlated.
	evidence += others/2 +
		wordEvidence*float64(oneIf(alone)) + gapEvidence*float64(oneIf(gap || word && !alone)) +
		positionEvidence*float64(oneIf(edge))
	switch {
	// With few rows, a value can equal the sum by chance (1 + 1 = 2). A small table therefore needs
	// a second clue: a word such as "Total", or a cell that is unexpectedly empty or non-numeric
	// (see Totals.gap).
	case best >= 0 && evidence >= minEvidence &&
		(word || gap && (edge || t.rows > 1) || t.rows > minDistinct):
		return totalError(t.names[best], "is the sum of the rows "+where)
	case edge && (word && large || alone && (gap || t.zeros())):
		return ErrTotals
	}
	return nil
}

// evidence scores how strongly field k matches its column's sum. The score is 0 if it does not
// match. To test for a subtotal, set `base` to the column's sum at the previous row of totals. Only
// the rows after that one are then summed.
func (t *Totals) evidence(fields []string, k int, base float64) float64 {
	c := &t.columns[k]
	// Most cells are too far from the sum, however few decimals they have.
	x := t.values[k]
	if math.Abs(x-c.sum+base) > 1+.06*math.Sqrt(float64(c.n))+1e-8*(math.Abs(x)+c.size) {
		return 0
	}
	x, decimals, _ := parseLenient(Printed(fields[k], x), t.comma)
	sum, unit := c.sum-base, math.Pow10(-decimals)
	room := unit / 2
	// The total may have been computed before the rows were rounded, so allow for their accumulated
	// rounding errors.
	if decimals > 0 {
		room *= math.Sqrt(float64(c.n))
	}
	room = max(room, 1e-9*math.Abs(x))
	// A cell is not a total if it differs from the sum, or if it has 16 or more digits, which
	// suggests an id.
	if math.Abs(x-sum) > room*(1+1e-6) || math.Abs(x) >= 1e15 {
		return 0
	}
	// A chance match is less likely if many rows were summed, so the row count raises the score.
	// Use a lower row count if positive and negative values cancel out.
	rows := max(1, math.Abs(sum)/c.size*float64(c.n))
	digits := math.Log10(math.Abs(x) / (2 * room))
	// If one value dominates the sum, a cell that merely repeats that value matches the sum's
	// leading digits. So count only the digits that depend on the other values.
	if c.n > 1 {
		digits = min(digits, math.Log10((c.size-c.largest)/room))
	}
	for round := math.Abs(x); decimals == 0 && round >= 10 && math.Mod(round, 10) == 0; round /= 10 {
		digits--
	}
	// If all values in the column are equal, their sum depends only on the number of rows. A cell
	// that matches such a sum is weak evidence of a total, so limit its score.
	if c.size >= c.largest*float64(c.n)*(1-1e-9) {
		digits = min(digits, math.Log10(rows))
	}
	if base == 0 && c.n > 1 && math.Abs(x) <= c.largest {
		rows = 1
	}
	return max(.5, digits+2*math.Log10(rows))
}

// exceeded looks for a column in which the current row's value (t.values) is at least the sum of
// all other rows. It returns the column's index, or -1 if there is none. It ignores columns with
// fewer than 50 non-zero numbers.
func (t *Totals) exceeded() int {
	for k, c := range t.columns {
		if c.n >= 50 && math.Abs(t.values[k]) >= c.size {
			return k
		}
	}
	return -1
}

// gap reports whether a row lacks a value that all other rows have, or has text in a column of
// numbers or dates.
func (t *Totals) gap(fields []string) bool {
	for k, c := range t.columns {
		text := ""
		if k < len(fields) {
			text = strings.TrimSpace(fields[k])
		}
		if t.rows > 0 && (text == "" && c.filled == t.rows && (c.words > 0 ||
			t.rows > minDistinct) || c.digits == t.rows && isWord(text)) {
			return true
		}
	}
	return false
}

// zeros reports whether the current row (t.values) looks like a row of totals that are all 0. Such
// rows come from a day without data, or from formulas that were never calculated. All numbers in
// the row must be zero. If the table has other rows, they must contain at least one non-zero
// number.
func (t *Totals) zeros() bool {
	return !slices.ContainsFunc(t.values, func(x float64) bool { return math.Abs(x) > 0 }) &&
		(t.rows == 0 || slices.ContainsFunc(t.columns, func(c columnSums) bool { return c.n > 0 }))
}

func totalError(column, what string) error {
	return usererr.WithKind(fmt.Errorf("%v: column %.60s %s", ErrTotals, column, what), ErrTotals)
}

// totalWords lists words for "total" in many languages. Totals are mainly detected by their sums.
// These words add evidence, which helps in files with few rows.
var totalWords = strings.Fields(`total totals totale totales totaal totalt totaux totali subtotal
	sum summe summa suma soma somme gesamt gesamtsumme gesamtergebnis insgesamt zwischensumme razem
	celkem összesen yhteensä toplam jumlah tổng итого всего разом σύνολο 合计 总计 小计 合計
	總計 総計 小計 합계 총계 รวม कुल المجموع الإجمالي`)

// qualifiers lists words that may accompany a word for "total", as in Grand Total.
var qualifiers = strings.Fields("grand sub sous overall general général generale geral complessivo")

// hasTotalWord reports whether any cell contains a word for "total" and at most two other words.
func hasTotalWord(fields []string) bool {
	return slices.ContainsFunc(fields, func(text string) bool { return totalPhrase(text) != nil })
}

// hasOnlyTotalWord reports whether any cell consists of a word for "total" and optional qualifiers.
func hasOnlyTotalWord(fields []string) bool {
	other := func(w string) bool { return !isTotalWord(w) && !slices.Contains(qualifiers, w) }
	return slices.ContainsFunc(fields, func(text string) bool {
		words := totalPhrase(text)
		return words != nil && !slices.ContainsFunc(words, other)
	})
}

// totalPhrase returns the words of a cell if there are at most three and one of them means "total".
// Otherwise it returns nil.
func totalPhrase(text string) []string {
	if len(text) > 40 || len(text) < 3 || isDigit(text[0]) ||
		!strings.ContainsFunc(text, unicode.IsLetter) {
		return nil
	}
	words := strings.FieldsFunc(strings.ToLower(text),
		func(r rune) bool { return !unicode.In(r, unicode.L, unicode.M) })
	if len(words) > 3 || !slices.ContainsFunc(words, isTotalWord) {
		return nil
	}
	return words
}

func isTotalWord(word string) bool { return slices.Contains(totalWords, word) }
