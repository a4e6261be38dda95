package internal_test

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
)

const controls = "a\x1b[31m\u009b\u202e\x7f\rb"

func TestEscapeIgnoresHowWritesAreSplit(t *testing.T) {
	const text = controls + "\t表😀\xff\n"
	const want = "a[U+001B][31m[U+009B][U+202E][U+007F][U+000D]b\t表😀\xff\n"
	for at := range len(text) {
		var out strings.Builder
		w := cli.Escape(&out)
		for _, part := range []string{text[:at], text[at:]} {
			if n, err := io.WriteString(w, part); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if out.String() != want {
			t.Errorf("split at %d: %q, want %q", at, out.String(), want)
		}
	}
}

func TestProgramsReceiveExactData(t *testing.T) {
	var out strings.Builder
	w := cli.ShowNames(cli.Escape(&out))
	const data = controls + "\x00\xe8"
	if _, err := io.WriteString(cli.Data(w), data); err != nil || out.String() != data {
		t.Errorf("%q, %v", out.String(), err)
	}
	out.Reset()
	if err := cli.PrintJSON(w, controls); err != nil {
		t.Fatal(err)
	}
	var got string
	err := json.Unmarshal([]byte(out.String()), &got)
	if err != nil || got != controls || strings.ContainsAny(out.String(), "\x1b\u009b\u202e\x7f\r") {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func TestTableCellsStayAligned(t *testing.T) {
	table := cli.NewDataTable("A\n", "B")
	table.Add("\x1b", "x\ny")
	var out strings.Builder
	const want = "A[U+000A]  B\n[U+001B]   x[U+000A]y\n"
	if err := table.Print(&out, ""); err != nil || out.String() != want {
		t.Errorf("%q, want %q: %v", out.String(), want, err)
	}
}
