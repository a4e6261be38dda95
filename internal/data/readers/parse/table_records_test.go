package parse

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// checkRecords compares the fields, errors, lines and offsets with those of encoding/csv.
func checkRecords(t *testing.T, text string) {
	own := newRecords(strings.NewReader(text), ',')
	standard := csv.NewReader(strings.NewReader(text))
	standard.FieldsPerRecord = -1
	for {
		got, err := own.read()
		want, wantErr := standard.Read()
		if fmt.Sprint(err) != fmt.Sprint(wantErr) || own.offset() != standard.InputOffset() {
			t.Fatalf("%q: %v at %d, want %v at %d", text, err, own.offset(), wantErr,
				standard.InputOffset())
		}
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			continue
		}
		if line, _ := standard.FieldPos(0); !slices.Equal(got, want) || own.line != line {
			t.Fatalf("%q: %q on line %d, want %q on line %d", text, got, own.line, want, line)
		}
	}
}

func TestRecordsAreThoseOfEncodingCSV(t *testing.T) {
	pieces := []string{",", ",", ",", "\n", "\n", "\r\n", "\r", `"`, `""`, `,"a,b",`, ",\"a\nb\"\n",
		"a", "12.5", "-", "+", "a longer text", "\xac", "€"}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		var text strings.Builder
		for range rng.IntN(60) {
			text.WriteString(pieces[rng.IntN(len(pieces))])
		}
		checkRecords(t, text.String())
	}
	checkRecords(t, strings.Repeat("across,the,\"end of\",a buffer\r\n", 500))
}

func FuzzRecords(f *testing.F) {
	f.Add("a,b\n1,\"x\ny\"\n\n\"2\",3\r\n4,\"")
	f.Fuzz(checkRecords)
}
