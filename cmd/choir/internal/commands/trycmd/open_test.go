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
		if kg := rng.IntN(9); i < 200 {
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
	want(stderr, "excluded column parcel", `it is "0" in 100 % of the open rows`)
	want(stdout, "only afterwards: parcel, fee", "most important inputs: kg ",
		"the probability that rating is angry.")
	want(file("report.html"), "only afterwards: parcel, fee")
	want(file("schema.yaml"), "- parcel  # target leakage: it is empty in 100 %")
	want(file("job.yaml"), `backtest: {metric: "auc", value: `, `rows: 40, from: "2025-05-20"}`)
	if _, err := jobfile.Read("out/job.yaml", jobfile.Overrides{}, io.Discard); err != nil {
		t.Error(err)
	}

	c := &Command{Open: []string{"open.csv"}}
	c.Keep, c.Output = []string{"fee"}, "json"
	stdout, stderr = try(c)
	want(stderr, "warning: column fee seems to be known only afterwards")
	want(stdout, `"excluded":[{"column":"parcel"`, `"kept":[{"column":"fee"`, `"positive":["angry"]`)

	stdout, stderr = try(&Command{})
	want(stderr, "no open rows to check; pass --open FILE")
	want(stdout, "no open rows to check; pass --open FILE")
}
