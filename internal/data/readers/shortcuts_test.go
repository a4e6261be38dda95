package readers_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// transcript describes everything that reading a file yields. If `general` is true, it asks for the
// texts of the cells, which turns off all shortcuts.
func transcript(r io.Reader, s *schemas.Schema, how readers.CSV, general bool) string {
	var out strings.Builder
	how.Growth = growth.New(s)
	p := readers.NewParser(readers.ReuseRows(how))
	if general {
		p = readers.NewParser(how)
		p.Texts = new(make([]string, len(s.Columns)))
	}
	skipped, err := p.ReadTable(r, "f", how.Growth.Schema(), func(line int, row schemas.Row) error {
		fmt.Fprintln(&out, line, row)
		return nil
	})
	fmt.Fprintln(&out, err, skipped.Rows, skipped.First, skipped.Warnings, skipped.Notes,
		how.Growth.Schema().Columns)
	return out.String()
}

func checkTranscripts(t *testing.T, got, want string) {
	t.Helper()
	lines := strings.Split(got, "\n")
	for i, line := range strings.Split(want, "\n") {
		if i >= len(lines) || lines[i] != line {
			t.Fatalf("got  %s\nwant %s", lines[min(i, len(lines)-1)], line)
		}
	}
}

func TestShortcutsChangeNothing(t *testing.T) {
	const columns = `"columns":[{"name":"key","kind":"key","key":true},
		{"name":"who","kind":"id","hashed":true,"owner":true,"min":1,"max":1e15},
		{"name":"town","kind":"category","categories":["a","b","NA","77"]},
		{"name":"open","kind":"category","categories":["a","b"],"open":true},
		{"name":"item","kind":"id","categories":["a","b","77"],"min":1,"max":3},
		{"name":"price","kind":"numeric","min":-9,"max":9},
		{"name":"share","kind":"numeric","min":0,"max":1,"percent":true},
		{"name":"paid","kind":"boolean"}]}`
	words := strings.Split("a|b|a|b|77|A| a|c|d|77.0|NA|#N/A|#REF!||é|x y|1E+18|-1", "|")
	numbers := strings.Split(`0|1|0.5|0.249|-0|-1|-1.249|-.5|5.|12|-77|0.30000000000000004|1e-3|`+
		`|NA|$1|-€2|5%|"1,5"| 1|x`, "|")
	rng := rand.New(rand.NewPCG(1, 2))
	for range 150 {
		s := datatest.SchemaOf(t, fmt.Sprintf(
			`{"name":"s","unit":"row","label":"paid","grow":%v,"foldIds":%v,%s`,
			rng.IntN(2) == 0, rng.IntN(2) == 0, columns))
		pick := func(all []string, usual int) string {
			if rng.IntN(6) > 0 {
				all = all[:usual]
			}
			return all[rng.IntN(len(all))]
		}
		text := "key,who,town,open,item,price,share,paid\n"
		for range 40 {
			for range 5 {
				text += pick(words, 2) + ","
			}
			text += fmt.Sprintf("%s,%s,%d\n", pick(numbers, 7), pick(numbers, 4), rng.IntN(2))
		}
		how := readers.CSV{SkipBad: 40, AsIs: rng.IntN(2) == 0,
			Missing: []string{"", "", "-1", "b"}[rng.IntN(4)],
			Numbers: []string{"", "", "", dialects.NumbersComma}[rng.IntN(4)]}
		checkTranscripts(t, transcript(strings.NewReader(text), s, how, false),
			transcript(strings.NewReader(text), s, how, true))
	}
}

// numberRows returns the sample "plain-numbers.parquet" as CSV. Its last row is the total of `sum`.
func numberRows() string {
	doubles := []string{"0.1", "-2.5", "-0", "", "+Inf", "-Inf", "1e-08", "0.30000000000000004",
		"1234567.125", "9007199254740994", "3"}
	singles := []string{"0.1", "-16777216", "1.5"}
	integers := []string{"7", "-3", "", "999999999999999", "9007199254740993"}
	text := "double,single,integer,decimal,id,sum,paid\n"
	total := 0
	for i := range 1500 {
		text += fmt.Sprintf("%s,%s,%s,%d.25,%d,%d,%d\n", doubles[i%11], singles[i%3], integers[i%5],
			i%4, 77+i%6, 1+i%9, i%2)
		total += 1 + i%9
	}
	return text + ",,,,," + strconv.Itoa(total) + ",\n"
}

func TestTypedNumbersReadLikeTheirText(t *testing.T) {
	for _, how := range []readers.CSV{{SkipBad: 2000}, {SkipBad: 2000, Missing: "-3"},
		{SkipBad: 2000, Filter: &readers.Filter{Column: "integer", Values: []string{"7"}}}} {
		for _, grow := range []bool{false, true} {
			s := datatest.SchemaOf(t, fmt.Sprintf(`{"name":"s","unit":"row","label":"paid","grow":%v,
				"columns":[{"name":"double","kind":"numeric","min":-3,"max":3},
				{"name":"single","kind":"numeric","min":-2e7,"max":2},
				{"name":"integer","kind":"numeric","min":-3,"max":1e15},
				{"name":"decimal","kind":"numeric","max":4},
				{"name":"id","kind":"id","hashed":true,"min":1,"max":1000},
				{"name":"sum","kind":"numeric","max":1e6},{"name":"paid","kind":"boolean"}]}`, grow))
			got := transcript(bytes.NewReader(sample(t, "plain-numbers.parquet")), s, how, false)
			if strings.Count(got, "\n") < 100 {
				t.Fatalf("too few rows were read: %s", got)
			}
			checkTranscripts(t, got, transcript(strings.NewReader(numberRows()), s, how, true))
		}
	}
}
