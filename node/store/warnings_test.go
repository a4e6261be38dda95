package store

import (
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestCorrectedRowsEndTheirWarning(t *testing.T) {
	tier.Long.Require(t)
	zeros := func(f *till) (lines string) {
		for line := range strings.Lines(f.orders(500, 100, 1)) {
			lines += line[:strings.LastIndex(line, ",")] + ",0\n"
		}
		return lines
	}
	for name, wrong := range map[string]func(f *till) string{
		"cents":      func(f *till) string { return f.orders(500, 100, 100) },
		"hundreds":   func(f *till) string { return f.orders(500, 100, .01) },
		"some cents": func(f *till) string { return f.orders(500, 30, 100) + f.orders(530, 70, 1) },
		"old rows":   func(f *till) string { return f.orders(500, 100, 100) + f.orders(0, 1, 1) },
		"zeros":      zeros,
	} {
		t.Run(name, func(t *testing.T) {
			f := newKeyedTill(t)
			f.passes(orderHeader+f.orders(0, 500, 1), false)
			if f.send(orderHeader+wrong(f), false) == "" {
				t.Fatal("no doubt")
			}
			// these are not the rows with the warning
			f.send(orderHeader+f.orders(0, 400, 1)+f.orders(600, 50, 1), false)
			// too few corrected rows to clear the warning
			f.send(orderHeader+f.orders(500, 10, 1), false)
			f.restart()
			if f.shown() == "" {
				t.Fatal("the doubt has ended, and most of its rows are still wrong")
			}
			f.send(orderHeader+f.orders(510, 90, 1), false)
			f.restart()
			if f.shown() != "" {
				t.Error(f.shown())
			}
		})
	}
}
