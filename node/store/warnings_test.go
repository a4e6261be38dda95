package store

import (
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestCorrectedRowsEndTheirWarning(t *testing.T) {
	tier.Long.Require(t)
	for name, wrong := range map[string]func(f *till) string{
		"cents":    func(f *till) string { return f.orders(500, 2, 1e3) },
		"hundreds": func(f *till) string { return f.orders(500, 2, 1e-3) },
		"old rows": func(f *till) string { return f.orders(500, 2, 1e3) + f.orders(0, 1, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newKeyedTill(t)
			f.passes(orderHeader+f.orders(0, 500, 1), false)
			if f.send(orderHeader+wrong(f), false) == "" {
				t.Fatal("no doubt")
			}
			// these are not the rows with the warning
			f.send(orderHeader+f.orders(600, 50, 1), false)
			f.restart()
			if f.shown() == "" {
				t.Fatal("the doubt has ended, and its rows are still wrong")
			}
			f.send(orderHeader+f.orders(500, 2, 1), false)
			f.restart()
			if f.shown() != "" {
				t.Error(f.shown())
			}
		})
	}
}
