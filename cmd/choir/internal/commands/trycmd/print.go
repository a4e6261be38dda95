package trycmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/workflow/tryout"
)

// print prints the result and the command to run next.
func (c *Command) print(
	t *cli.Terminal, out rowsfile.Output, r *tryout.Result, shops []shopsfile.Shop,
) error {
	schema, job, report := out.Path(shopsfile.Schema), out.Path(shopsfile.Job), out.Path(reportFile)
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			*tryout.Result
			Verdict string           `json:"verdict"`
			Read    dialects.Options `json:"read"` // format options of the first file
			Schema  string           `json:"schema"`
			Job     string           `json:"job"`
			Report  string           `json:"report"`
			Shops   []shopsfile.Shop `json:"shops"`
			Model   string           `json:"model"`
		}{r, r.Verdict(), shops[0].Read, schema, job, report, shops, shopsfile.ModelName(r.Label)})
	}
	if err := printResult(t.Out, r); err != nil {
		return err
	}
	_, err := fmt.Fprintf(t.Out,
		"\nreport: %s\nReview the comments in %s. Then, to train and serve the model %s, run:\n  "+
			"choir up %s\n",
		report, schema, shopsfile.ModelName(r.Label), cli.ShellQuote(out.Path("")))
	return err
}

// printResult prints the comparison as a table, followed by the verdict.
func printResult(w io.Writer, r *tryout.Result) error {
	fmt.Fprintln(w, r.Summary())
	if note := r.LabelNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	for _, sentence := range r.SplitNotes() {
		fmt.Fprintln(w, sentence)
	}
	fmt.Fprintf(w, "\n%s:\n", r.Title())
	if r.Slices != nil {
		return printSlices(w, r)
	}
	table := cli.NewTable("MODEL", "FEDERATED", "LOCAL", "POOLED",
		"NODES IMPROVED", "ROUNDS")
	for _, m := range r.Models {
		table.Add(m.Name, m.Federated, m.Local, m.Pooled, m.ImprovedNodes(), m.Rounds)
	}
	if m := r.Hashed; m != nil {
		table.Add(m.Name, m.Federated, m.Local, m.Pooled, "", m.Rounds)
	}
	if err := table.Print(w, ""); err != nil {
		return err
	}
	if note := r.ImprovedNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if len(r.Models) > 1 {
		fmt.Fprintf(w, "best model on the validation rows: %s\n", r.Best)
	}
	fmt.Fprintf(w, "local training only, if each shop picks its best local model: %v\n",
		r.BestLocal)
	fmt.Fprintf(w, "baseline (%s): %v\n", r.BaselineDescription(), r.Baseline)
	if note := r.SharedNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	fmt.Fprintf(w, "most important inputs: %s\n", r.ImportanceNote())
	if r.OpenRows != nil {
		fmt.Fprintf(w, "target leakage: %s\n", r.OpenRows.Summary())
	}
	if err := printForecasts(w, r.Series); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if note := r.HistoryNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if note := r.RareClassNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if note := r.EncoderNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	if note := r.UnsureNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	for _, note := range r.Warnings() {
		fmt.Fprintln(w, note)
	}
	verdict := r.Verdict()
	if r.Leak != nil {
		verdict += "\nwarning: " + r.Leak.Warning
	}
	_, err := fmt.Fprintln(w, verdict)
	return err
}

// printForecasts compares the federated models with the baselines. s may be nil.
func printForecasts(w io.Writer, s *tryout.Series) error {
	if s == nil {
		return nil
	}
	fmt.Fprintf(w, "\nForecasts %s ahead (WAPE is the absolute error as a share of the total):\n",
		s.Horizon)
	table := cli.NewTable("FORECAST", "RMSE", "WAPE")
	for _, f := range s.Forecasts {
		table.Add(f.Name, f.Metrics, f.FormatWAPE())
	}
	return table.Print(w, "")
}

// printSlices prints the table and the verdict for a basket recommender.
func printSlices(w io.Writer, r *tryout.Result) error {
	table := cli.NewTable("MEASURED ON", "FEDERATED", "LOCAL", "POOLED", "POPULARITY", "BUY-AGAIN",
		"BASKETS")
	for _, s := range r.Slices {
		table.Add(s.Title, s.Federated, s.Local, s.Pooled, s.Popularity, s.BuyAgain, s.Baskets)
	}
	if err := table.Print(w, ""); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "nodes improved on %s: %s\n%s\n%s\n\n%s\n", r.Slices[0].Title,
		r.BestModel.ImprovedNodes(), r.SharedNote(), strings.Join(r.SliceNotes(), "\n"), r.Verdict())
	return err
}
