package xlsx

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/readers/grid"
)

// numberFormat describes how a cell's number format affects the meaning of its value.
type numberFormat struct {
	time     bool // the value is a date or time, in days since the workbook's epoch
	date     bool // the time format displays a day, month or year
	elapsed  bool // the value is a duration in days
	percent  bool
	digits   uint8 // minimum number of digits, for zero-padded values such as postcodes
	currency rune  // currency symbol, or 0 if there is none
}

// readStyles reads the number format of each cell style.
func (r *Reader) readStyles(name string) error {
	if r.parts[name] == nil {
		return nil
	}
	own, section := map[int]numberFormat{}, ""
	return r.each(name, func(p *part) {
		if p.start != "" && p.depth == 2 {
			section = p.start
		}
		switch id, _ := strconv.Atoi(p.attr("numFmtId")); {
		case section == "numFmts" && p.start == "numFmt":
			own[id] = parseFormat(p.attr("formatCode"))
		case section == "cellXfs" && p.start == "xf":
			format, found := own[id]
			if !found {
				format = builtIn(id)
			}
			r.formats = append(r.formats, format)
		}
	})
}

// builtIn returns a built-in number format of ECMA-376 part 1, section 18.8.30, including the Asian
// formats.
func builtIn(id int) numberFormat {
	switch {
	case id == 46, id == 79:
		return numberFormat{elapsed: true}
	case id == 9, id == 10, id == 67, id == 68:
		return numberFormat{percent: true}
	case id >= 18 && id <= 21, id >= 32 && id <= 35, id == 45, id == 47, id == 55, id == 56,
		id == 75, id == 76, id == 78, id == 80:
		return numberFormat{time: true}
	case id >= 14 && id <= 22, id >= 27 && id <= 36, id >= 50 && id <= 58,
		id >= 71 && id <= 81 && id != 79:
		return numberFormat{time: true, date: true}
	}
	return numberFormat{}
}

var (
	// literals matches the parts of a format code that only affect display: literal text, colours,
	// conditions and locales.
	literals = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*\]|(?i:general|standard)`)
	// elapsed matches a duration format.
	elapsed = regexp.MustCompile(`(?i)\[(?:h+|m+|s+)\]`)
	// currencies matches a currency symbol. [$€-407] has one, whereas [$-407] only sets a locale.
	currencies = regexp.MustCompile(`\[\$[^\]\p{Sc}]*(\p{Sc})?[^\]]*\]|(\p{Sc})`)
)

// parseFormat parses a number format code such as yyyy"年"m"月"d"日", 0.0% or [$€-407] #,##0.00.
func parseFormat(code string) (f numberFormat) {
	if elapsed.MatchString(code) {
		return numberFormat{elapsed: true}
	}
	signs, _, _ := strings.Cut(strings.ToLower(literals.ReplaceAllString(code, "")), ";")
	f.time, f.percent = strings.ContainsAny(signs, "ymdhs"), strings.Contains(signs, "%")
	// A format with digit placeholders, such as 0.0M, is a number format. Its M does not mean a
	// month.
	f.time = f.time && !strings.ContainsAny(strings.TrimRight(signs, ".0"), "0#?")
	f.date = strings.ContainsAny(signs, "yd") || !strings.ContainsAny(signs, "hs")
	if strings.Trim(code, "0") == "" {
		f.digits = uint8(min(len(code), 32))
	}
	if m := currencies.FindStringSubmatch(code); m != nil && m[1]+m[2] != "" {
		f.currency = []rune(m[1] + m[2])[0]
	}
	return f
}

// cell converts a stored number to a cell according to the format.
func (f numberFormat) cell(stored string, from1904 bool) grid.Cell {
	x, err := strconv.ParseFloat(stored, 64)
	if err != nil {
		return grid.Cell{Text: stored}
	}
	// A format without a date shows 32:44 as 8:44. Only a value of many years is a date all the same.
	const year1954 = 20_000
	if f.time && !f.date && x >= 1 && x < year1954 {
		return grid.Cell{Text: clockOf(x)}
	}
	const year10000 = 2958466
	if f.time && x >= 0 && x < year10000 {
		return grid.Cell{Text: f.timeOf(x, from1904)}
	}
	// Multiply by 100 by changing the decimal exponent. Floating-point multiplication would turn
	// 0.07 into 7.000000000000001.
	if f.percent {
		digits, power, _ := strings.Cut(strconv.FormatFloat(x, 'e', -1, 64), "e")
		n, _ := strconv.Atoi(power)
		x, _ = strconv.ParseFloat(digits+"e"+strconv.Itoa(n+2), 64)
		return grid.Cell{Text: grid.Float(x, 64).Text + "%", Number: true}
	}
	cell := grid.Float(x, 64)
	// Keep the digits of an integer exactly as stored. Some programs write more digits than Excel
	// keeps, and converting to a float could lose them.
	if strings.Trim(stored, "0123456789") == "" {
		cell = grid.Cell{Text: strings.Repeat("0", max(0, int(f.digits)-len(stored))) + stored}
	}
	cell.From1904 = from1904
	if math.Abs(x) >= 1e15 {
		cell.LostAt, cell.Shows = precisionOf(stored, x)
	}
	const maxDays = 1e5 // fits in a time.Duration
	if f.elapsed && math.Abs(x) < maxDays {
		cell.Duration = time.Duration(math.Round(x*86_400_000)) * time.Millisecond
	}
	if f.currency != 0 {
		cell.Text = string(f.currency) + cell.Text
	}
	return cell
}

// precisionOf helps to detect whether a long number was rounded by the program that wrote the file.
// `stored` is the number's text, and x is the nearest float64.
//
// Both results describe that program's precision. `shows` is the minimum precision that is needed
// to write these digits. `lostAt` is the highest precision at which the number must be assumed to
// have lost digits.
func precisionOf(stored string, x float64) (lostAt, shows grid.Precision) {
	digits := significant(stored)
	switch small := math.Abs(x) < 1<<53; {
	case small && len(digits) <= 15:
		return grid.Fifteen, grid.Fifteen
	case small:
		return 0, grid.Double
	case digits != significant(strconv.FormatFloat(x, 'e', min(len(digits), 32)-1, 64)):
		return 0, grid.All
	}
	return grid.Double, 0
}

// significant returns a number's significant digits, without the sign, point, exponent, and leading
// or trailing zeros.
func significant(number string) string {
	number, _, _ = strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(number, ".", "", 1), "+-0")
}

// clockOf formats a number of days as a duration such as 32:44:00.
func clockOf(days float64) string {
	d := time.Duration(math.Round(days*86_400_000)) * time.Millisecond
	return strconv.Itoa(int(d/time.Hour)) + time.Time{}.Add(d).Format(":04:05.999")
}

// timeOf formats an Excel serial date (a number of days) as a date, a time of day, or both, without
// a time zone.
func (f numberFormat) timeOf(days float64, from1904 bool) string {
	epoch := time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC)
	switch {
	case from1904:
		epoch = time.Date(1904, 1, 1, 0, 0, 0, 0, time.UTC)
	case days < 60: // Excel wrongly treats 1900 as a leap year
		epoch = epoch.AddDate(0, 0, 1)
	}
	const day = 86_400_000
	milliseconds := int64(math.Round(days * day))
	t := time.UnixMilli(epoch.UnixMilli() + milliseconds).UTC()
	switch {
	case days < 1 && !(f.date && from1904):
		return t.Format("15:04:05.999")
	case milliseconds%day == 0:
		return t.Format(time.DateOnly)
	}
	return t.Format("2006-01-02 15:04:05.999")
}
