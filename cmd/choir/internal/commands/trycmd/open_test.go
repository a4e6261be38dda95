package trycmd

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/testutil/tier"
)

// writeOrders writes orders.csv, and open.csv with another separator, encoding and number format.
// The columns parcel and fee are known only afterwards.
func writeOrders(t *testing.T) {
	t.Chdir(t.TempDir())
	rng := rand.New(rand.NewPCG(1, 2))
	closed, open := "at,kg,parcel,fee,rating\n", "at;kg;fee;St\xe4dte\n"
	for i := range 240 {
		at := time.Date(2025, 3, 1+i/2, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
		kg := rng.IntN(9)
		if i < 200 {
			closed += fmt.Sprintf("%s,%d.5,%s,%d.25,%s\n", at, kg, [...]string{"early", "late"}[rng.IntN(2)],
				rng.IntN(40), [...]string{"angry", "happy"}[min(1, kg/4)])
		} else {
			open += fmt.Sprintf("%s;%d,5;0,00;K\xf6ln\n", at, kg)
		}
	}
	for name, text := range map[string]string{"orders.csv": closed, "open.csv": open} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLateColumnsAreNamedEverywhere(t *testing.T) {
	tier.Long.Require(t)
	writeOrders(t)
	try := func(c *Command) (stdout, stderr string) {
		var out, errs strings.Builder
		c.Files, c.Label, c.Out, c.Force = []string{"orders.csv"}, "rating", "out", true
		c.Encoding = "windows-1252"
		c.Keep = append(c.Keep, "kg")
		if err := c.Run(t.Context(), &cli.Terminal{Out: &out, Err: &errs}); err != nil {
			t.Fatal(err)
		}
		return out.String(), errs.String()
	}
	file := func(name string) string {
		text, _ := os.ReadFile("out/" + name)
		return string(text)
	}
	want := func(text string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(text, part) {
				t.Errorf("no %q in\n%s", part, text)
			}
		}
	}
	stdout, stderr := try(&Command{Open: []string{"open.csv"}})
	want(stderr, "known only afterwards: absent from", "known only afterwards: constant in all")
	want(stdout, "The test has 40 rows, but a verdict needs 50")
	want(file("report.html"), "Most important inputs: kg ",
		"the probability that rating is angry.")
	want(file("report.html"), "only afterwards: parcel, fee")
	want(file("schema.yaml"), "- parcel  # known only afterwards: absent from the open rows")
	want(file("job.yaml"), `backtest: {metric: "auc", value: `, `rows: 40, from: "2025-05-20", inputs`)
	// The backtest outlives a wider range, but not the loss of an input.
	schema := file("schema.yaml")
	for text, sent := range map[string]bool{schema: true,
		strings.Replace(schema, "max: ", "max: 9", 1):                       true,
		strings.Replace(schema, "  - {name: at_weekday", "# at_weekday", 1): false} {
		if err := os.WriteFile("out/schema.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var notes strings.Builder
		s, err := jobfile.Read("out/job.yaml", jobfile.Overrides{}, &notes)
		if err != nil {
			t.Fatal(err)
		}
		if sent != (s.Backtest != nil) || sent == strings.Contains(notes.String(), "backtest") {
			t.Errorf("backtest %v, notes %q for\n%s", s.Backtest, &notes, text)
		}
	}

	c := &Command{Open: []string{"open.csv"}}
	c.Keep, c.Output = []string{"fee"}, "json"
	stdout, stderr = try(c)
	want(stderr, "warning: column fee seems to be known only afterwards")
	want(stdout, `"excluded":[{"column":"parcel"`, `"kept":[{"column":"fee"`, `"positive":["angry"]`)

	_, stderr = try(&Command{})
	want(stderr, "no open rows to check; pass --open FILE")
	want(file("report.html"), "no open rows to check; pass --open FILE")
}

func draft(c *Command, t *cli.Terminal, shops []shopsfile.Shop) (*rowsfile.SharedDraft, error) {
	return rowsfile.DraftShared(t, shops, c.source(t, rowsfile.NewOutput("shops", "out", "", false)))
}

func TestAnExcludedOrKeptColumnNeedsNoFurtherAnswer(t *testing.T) {
	t.Chdir(t.TempDir())
	text := "kg,refund,returned\n"
	for i := range 300 {
		text += fmt.Sprintf("%d,%s\n", i%37, [...]string{"0,no", "25,yes", ","}[i%3])
	}
	if err := os.WriteFile("a.csv", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, keep := range [][]string{nil, {"refund"}} {
		c := &Command{Files: []string{"a.csv"}, Label: "returned"}
		c.Keep = keep
		var stderr strings.Builder
		terminal := &cli.Terminal{Out: io.Discard, Err: &stderr}
		shops, err := c.findShops(terminal)
		if err == nil {
			_, err = draft(c, terminal, shops)
		}
		if err != nil || strings.Contains(stderr.String(), "possible label leakage") {
			t.Errorf("--keep %v: %v\n%s", keep, err, &stderr)
		}
	}
}

// Undelivered orders have the promised date, but often no date of dispatch. One shop spells the
// promised date's name differently.
func TestOnlyDatesThatOpenOrdersHaveBecomeInputs(t *testing.T) {
	t.Chdir(t.TempDir())
	rng := rand.New(rand.NewPCG(1, 2))
	for name, promised := range map[string]string{"a.csv": "promised_at", "b.csv": "Promised At"} {
		text := "ordered_at,sent_at,delivered_at," + promised + ",kg\n"
		for i := range 200 {
			day := func(after int) string {
				return time.Date(2025, 3, 1+i+after, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
			}
			sent, delivered := day(1+rng.IntN(2)), day(3+rng.IntN(9))
			if i%10 == 0 {
				sent, delivered = [...]string{sent, "", ""}[i%3], ""
			}
			text += fmt.Sprintf("%s,%s,%s,%s,%d\n", day(0), sent, delivered, day(5+rng.IntN(9)), i%37)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := &Command{Files: []string{"a.csv", "b.csv"}, Label: "delivered_at"}
	c.Since = "ordered_at"
	c.LabelDelay = "0"
	terminal := &cli.Terminal{Out: io.Discard, Err: io.Discard}
	shops, err := c.findShops(terminal)
	if err != nil {
		t.Fatal(err)
	}
	chain, err := draft(c, terminal, shops)
	if err != nil {
		t.Fatal(err)
	}
	r, promised := chain.OpenRows, chain.Schema.Columns[len(chain.Schema.Columns)-1]
	if len(r.Excluded) != 1 || r.Excluded[0].Column != "sent_at" || promised.Name != "promised_at" ||
		len(promised.Aliases) != 1 || len(chain.Schema.Ignore) != 1 {
		t.Errorf("%+v\n%s", r, chain.Text)
	}
}
