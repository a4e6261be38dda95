package parse

import (
	"io"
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
		quotes := newBareQuotes(r, ',')
		records := newRecords(quotes, ',')
		for _, row := range want {
			got, err := records.Read()
			quotes.restore(got)
			if (err != nil) != (row == nil) || err == nil && !slices.Equal(got, row) {
				t.Errorf("%q, %v; want %q", got, err, row)
			}
		}
	}
}
