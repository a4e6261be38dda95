package parse

import (
	"encoding/csv"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func TestBareQuotes(t *testing.T) {
	const text = "a,b\n12\" pizza,\"x,\"\"y\"\"\n\"\r\n\"bad\"x,\"\nsay \"hi\",\"\"\n"
	want := [][]string{{"a", "b"}, {`12" pizza`, "x,\"y\"\n"}, nil, {`say "hi"`, ""}}
	for _, r := range []io.Reader{strings.NewReader(text),
		iotest.OneByteReader(strings.NewReader(text))} {
		quotes := newBareQuotes(r, ',', len(text))
		records := newRecords(quotes, ',')
		for _, row := range want {
			got, err := records.read()
			quotes.restore(got)
			if (err != nil) != (row == nil) || err == nil && !slices.Equal(got, row) {
				t.Errorf("%q, %v; want %q", got, err, row)
			}
		}
	}
}

// checkTabSeparated reads text in one piece, byte by byte, and with an early end-of-file error.
func checkTabSeparated(t *testing.T, text string, want [][]string) {
	t.Helper()
	for _, r := range []io.Reader{strings.NewReader(text),
		iotest.OneByteReader(strings.NewReader(text)), iotest.DataErrReader(strings.NewReader(text))} {
		quotes := newBareQuotes(r, '\t', len(text))
		records := csv.NewReader(quotes)
		records.Comma = '\t'
		got, err := records.ReadAll()
		for _, row := range got {
			quotes.restore(row)
		}
		if err != nil || !slices.EqualFunc(got, want, slices.Equal) {
			t.Fatalf("%q gives %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestTabSeparatedFieldMayStartWithAStrayQuote(t *testing.T) {
	want := [][]string{{`"Best" shop`, "1"}, {`"never closed`, "2"}, {"3", `""twice" over`},
		{`"a" and "b"`, "4"}, {"5", `"at the end`}}
	var text string
	for _, row := range want {
		text += strings.Join(row, "\t") + "\n"
	}
	checkTabSeparated(t, text, want)
	checkTabSeparated(t, strings.TrimSuffix(text, "\n"), want)
}

func TestQuotedTabSeparatedFieldsAreUnquoted(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	field := func() (text string) {
		for range r.IntN(6) {
			text += string("a\"\t\n"[r.IntN(4)])
		}
		return text
	}
	for i := range 500 {
		want := [][]string{{field(), field()}, {field(), field()}, {field(), field()}}
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma, w.UseCRLF = '\t', i%2 == 0
		if err := w.WriteAll(want); err != nil {
			t.Fatal(err)
		}
		checkTabSeparated(t, text.String(), want)
		checkTabSeparated(t, strings.TrimRight(text.String(), "\r\n"), want)
	}
}

// The search for a closing quote spans many buffers, and does not count towards a row's size.
func TestStrayQuoteInALargeTabSeparatedFile(t *testing.T) {
	const plain = 3000
	long := strings.Repeat("line\n", BufferSize)
	text := "id\tnote\n1\t\"" + long + "\"\n2\t\"stray\n" +
		strings.Repeat("3\t"+strings.Repeat("x", 1000)+"\n", plain)
	table, err := Parser{}.OpenTable(strings.NewReader(text), "f", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	var notes []string
	for {
		_, fields, err := table.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		notes = append(notes, fields[1])
	}
	if len(notes) != 2+plain || notes[0] != long || notes[1] != `"stray` {
		t.Errorf("got %d rows that start with %.20q", len(notes), notes[:min(2, len(notes))])
	}
}
