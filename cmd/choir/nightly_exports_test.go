package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Fields of a shop's export.
const (
	atOrder = iota
	atTime
	atCategory
	atChannel
	atItems
	atAmount
	atWeight
	atDiscount
	atShipping
	atReturned
)

var exportHeader = []string{"order", "placed", "category", "channel", "items", "amount", "weight",
	"discount", "shipping", "returned"}

// export holds the lines of a file, starting with the header.
type export [][]string

func (e export) csv() []byte {
	var text bytes.Buffer
	for _, fields := range e {
		text.WriteString(strings.Join(fields, ";") + "\r\n")
	}
	return text.Bytes()
}

func (e export) clone() export {
	all := slices.Clone(e)
	for i := range all {
		all[i] = slices.Clone(all[i])
	}
	return all
}

// product is a product category of a shop.
type product struct {
	name                    string
	price, weight, returned float64
	peak                    int // day of the year on which it sells best
}

// exportingShop writes an export each night. It has seasons, sales and closed days. It adds
// products, raises its prices by a fifth over a year, and doubles in size at mid-year.
type exportingShop struct {
	rng      *rand.Rand
	orders   float64 // average orders per day at the start
	products []product
	last     int64      // number of the last order
	open     [][]string // yesterday's orders that were exported without an outcome, now with it
	known    int        // orders that were exported with their outcome
}

func newExportingShop(seed uint64, orders int) *exportingShop {
	s := &exportingShop{rng: rand.New(rand.NewPCG(seed, 56)), orders: float64(orders),
		last: 4826300012345670}
	for _, name := range []string{"shoes", "shirts", "coats", "socks", "bags"} {
		s.addProduct(name)
	}
	return s
}

func (s *exportingShop) addProduct(name string) {
	s.products = append(s.products, product{name: name, price: 8 * math.Exp(3*s.rng.Float64()),
		weight: .1 * math.Exp(3*s.rng.Float64()), returned: .05 + .4*s.rng.Float64(),
		peak: s.rng.IntN(365)})
}

func season(day, peak int) float64 { return 1 + .7*math.Cos(2*math.Pi*float64(day-peak)/365) }

// night returns the export for a day, counted from the shop's first day.
func (s *exportingShop) night(day int, date time.Time) export {
	if day > 30 && day%23 == 0 {
		s.addProduct(fmt.Sprintf("new line %c", 'A'+day/23))
	}
	all := append(export{exportHeader}, s.open...)
	s.known, s.open = s.known+len(s.open), nil
	orders := s.orders * (.7 + .3*season(day, 340)) * (.8 + .4*s.rng.Float64())
	sale := day > 30 && day%61 < 2
	switch {
	case date.Weekday() == time.Sunday, date.Weekday() == time.Monday && day%5 == 0:
		orders = 0
	case sale:
		orders *= 4
	}
	if day > 200 {
		orders *= 2
	}
	for i := range int(orders) {
		at := date.Add(8*time.Hour + time.Duration(float64(i)/orders*float64(12*time.Hour)))
		row := s.order(day, at, sale)
		if s.rng.IntN(10) == 0 {
			s.open = append(s.open, slices.Clone(row))
			row[atReturned] = ""
		} else {
			s.known++
		}
		all = append(all, row)
	}
	return all
}

func (s *exportingShop) order(day int, at time.Time, sale bool) []string {
	p := s.products[s.rng.IntN(len(s.products))]
	for s.rng.Float64()*1.7 > season(day, p.peak) {
		p = s.products[s.rng.IntN(len(s.products))]
	}
	items := 1 + int(s.rng.ExpFloat64())
	if day > 30 && s.rng.IntN(400) == 0 { // a club orders for all its members
		items *= 25
	}
	discount := []int{0, 0, 0, 5, 10, 20}[s.rng.IntN(6)]
	if sale {
		discount = 50 + 10*s.rng.IntN(3)
	}
	name, channel := p.name, []string{"web", "web", "app", "till"}[s.rng.IntN(4)]
	if day > 100 && channel == "app" {
		name = strings.ToUpper(name[:1]) + name[1:] + " "
	}
	price := p.price * (1 + .2*float64(day)/365) * math.Exp(.4*s.rng.NormFloat64())
	s.last += 1 + s.rng.Int64N(3)
	return []string{fmt.Sprint(s.last), at.Format("02/01/2006 15:04"), name, channel,
		fmt.Sprint(items), withComma(price * float64(items*(100-discount)) / 100),
		withComma(p.weight * float64(items)), fmt.Sprint(discount, "%"),
		withComma(2.9+float64(s.rng.IntN(4))) + " €",
		map[bool]string{true: "yes", false: "no"}[s.rng.Float64() < p.returned]}
}

func withComma(x float64) string { return strings.Replace(fmt.Sprintf("%.2f", x), ".", ",", 1) }

func numberIn(field string) float64 {
	x, err := strconv.ParseFloat(strings.Replace(strings.TrimRight(field, "% €"), ",", ".", 1), 64)
	if err != nil {
		panic(err)
	}
	return x
}

// mistake is an error that corrupts an export.
type mistake struct {
	what  string
	named string // pattern for the column or kind of error that the rejection must name
	spoil func(export) []byte
}

// inField changes a field in the rows that where selects. i is a row's relative position, from 0 to
// 1.
func inField(
	field int, where func(i float64, row []string) bool, change func(string) string,
) func(export) []byte {
	return func(e export) []byte {
		for i, row := range e[1:] {
			if where(float64(i)/float64(len(e)-1), row) {
				row[field] = change(row[field])
			}
		}
		return e.csv()
	}
}

func everywhere(float64, []string) bool      { return true }
func secondHalf(i float64, _ []string) bool  { return i >= .5 }
func atTheTill(_ float64, row []string) bool { return row[atChannel] == "till" }
func inCents(field string) string            { return fmt.Sprintf("%.0f", 100*numberIn(field)) }
func inGrams(field string) string            { return fmt.Sprintf("%.0f", 1000*numberIn(field)) }
func inHundreds(field string) string         { return withComma(numberIn(field) / 100) }
func withoutSign(field string) string        { return withComma(numberIn(field)) }
func inDollars(field string) string          { return "$" + withComma(numberIn(field)) }
func inYen(field string) string              { return fmt.Sprintf("¥%.0f", 160*numberIn(field)) }
func withFifteenDigits(field string) string  { return field[:15] + "0" }
func withExponent(field string) string       { return field[:1] + "," + field[1:15] + "E+15" }

// withTotal adds a totals row, with word in the given field, at the end of the file or directly
// below the header.
func withTotal(word string, field int, first bool) func(export) []byte {
	return func(e export) []byte {
		total := make([]string, len(exportHeader))
		total[field] = word
		var items, amount, weight float64
		for _, row := range e[1:] {
			items += numberIn(row[atItems])
			amount += numberIn(row[atAmount])
			weight += numberIn(row[atWeight])
		}
		total[atItems], total[atAmount], total[atWeight] = fmt.Sprint(items), withComma(amount),
			withComma(weight)
		if first {
			return slices.Insert(e, 1, total).csv()
		}
		return append(e, total, make([]string, len(total))).csv()
	}
}

func withUnitsBelowHeader(e export) []byte {
	return slices.Insert(e, 1, []string{"no.", "local time", "", "", "pieces", "EUR", "kg", "percent",
		"EUR", "yes/no"}).csv()
}

// withFormulas writes a workbook whose amounts are formulas with a result such as <v>0</v>.
func withFormulas(result string) func(export) []byte {
	const ns = "http://schemas.openxmlformats.org/"
	return func(e export) []byte {
		var rows strings.Builder
		for n, row := range e {
			fmt.Fprintf(&rows, `<row r="%d">`, n+1)
			for i, field := range row {
				cell := `t="inlineStr"><is><t>` + field + `</t></is>`
				if n > 0 && i == atAmount {
					cell = fmt.Sprintf("><f>E%d*9.5</f>%s", n+1, result)
				}
				fmt.Fprintf(&rows, `<c r="%c%d" %s</c>`, 'A'+i, n+1, cell)
			}
			rows.WriteString("</row>")
		}
		link := func(kind, to string) string {
			return `<Relationships xmlns="` + ns + `package/2006/relationships"><Relationship Id="r1" ` +
				`Type="` + ns + `officeDocument/2006/relationships/` + kind + `" Target="` + to +
				`"/></Relationships>`
		}
		var file bytes.Buffer
		z := zip.NewWriter(&file)
		for _, part := range [][2]string{
			{"_rels/.rels", link("officeDocument", "xl/workbook.xml")},
			{"xl/_rels/workbook.xml.rels", link("worksheet", "sheet.xml")},
			{"xl/workbook.xml", `<workbook xmlns:r="` + ns + `officeDocument/2006/relationships">` +
				`<sheets><sheet name="S" sheetId="1" r:id="r1"/></sheets><calcPr fullCalcOnLoad="1"/>` +
				`</workbook>`},
			{"xl/sheet.xml", "<worksheet><sheetData>" + rows.String() + "</sheetData></worksheet>"},
		} {
			w, _ := z.Create(part[0]) // writing to a buffer cannot fail
			fmt.Fprint(w, part[1])
		}
		_ = z.Close()
		return file.Bytes()
	}
}

var mistakes = []mistake{
	{"cents", "amount", inField(atAmount, everywhere, inCents)},
	{"cents from noon on", "amount", inField(atAmount, secondHalf, inCents)},
	{"cents at the till", "amount", inField(atAmount, atTheTill, inCents)},
	{"euros divided once more", "amount", inField(atAmount, everywhere, inHundreds)},
	{"grams", "weight", inField(atWeight, everywhere, inGrams)},
	{"grams at the till", "weight", inField(atWeight, atTheTill, inGrams)},
	{"no percent signs", "discount", inField(atDiscount, everywhere, withoutSign)},
	{"no percent signs from noon on", "discount", inField(atDiscount, secondHalf, withoutSign)},
	{"dollars at the till", "shipping", inField(atShipping, atTheTill, inDollars)},
	{"dollars", "shipping", inField(atShipping, everywhere, inDollars)},
	{"yen", "shipping", inField(atShipping, everywhere, inYen)},
	{"keys with 15 digits", "order.*rounded", inField(atOrder, everywhere, withFifteenDigits)},
	{"keys with exponents", "order.*last digits", inField(atOrder, everywhere, withExponent)},
	{"a total", "total", withTotal("Total", atOrder, false)},
	{"a total without a word", "total", withTotal("", atOrder, false)},
	{"a total on top", "total", withTotal("合计", atCategory, true)},
	{"no header", "header", func(e export) []byte { return e[1:].csv() }},
	{"units below the header", "header", withUnitsBelowHeader},
	{"formulas with placeholders", "amount.*formula|formula.*amount", withFormulas("<v>0</v>")},
	{"formulas without results", "amount.*formula|formula.*amount", withFormulas("<v/>")},
}
