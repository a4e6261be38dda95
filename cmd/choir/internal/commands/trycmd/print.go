package trycmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/workflow/tryout"
	"choir.example/internal/data/dialects"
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
		}{r.ForJSON(), r.Verdict(), shops[0].Read, schema, job, report, shops,
			shopsfile.ModelName(r.Label)})
	}
	if err := printResult(t.Out, r); err != nil {
		return err
	}
	_, err := fmt.Fprintf(t.Out, "\nreport: %s\nTo serve the model %s, review %s and run:\n"+
		"  choir up %s\n", report, shopsfile.ModelName(r.Label), schema, cli.ShellQuote(out.Path("")))
	return err
}

// printResult prints the table of models, the warnings and the verdict. The report has the rest.
func printResult(w io.Writer, r *tryout.Result) error {
	if r.Totals != nil {
		fmt.Fprintln(w, r.Totals.Note())
	}
	fmt.Fprintln(w, r.Summary())
	if note := r.SkippedNote(); note != "" {
		fmt.Fprintln(w, note)
	}
	fmt.Fprintf(w, "\n%s:\n", r.Title())
	if err := printTable(w, r.Table()); err != nil {
		return err
	}
	if r.Series != nil && r.Series.ByLead != nil {
		fmt.Fprintf(w, "\n%s:\n", r.Series.ByLead.Title())
		if err := printTable(w, r.Series.ByLead.Table()); err != nil {
			return err
		}
	}
	if r.Mix != nil {
		fmt.Fprintf(w, "\n%s\n", r.Mix.Note())
	}
	warnings := r.Warnings()
	if r.History != nil && r.History.Gain.ClearlyBelow() {
		warnings = append(warnings, r.HistoryNote())
	}
	if r.GainOverHashed.ClearlyBelow() {
		warnings = append(warnings, r.EncoderNote())
	}
	if r.Leak != nil {
		warnings = append(warnings, r.Leak.Warning)
	}
	fmt.Fprintln(w)
	for _, text := range warnings {
		fmt.Fprintln(w, "warning:", text)
	}
	_, err := fmt.Fprintln(w, r.ShortVerdict())
	return err
}

// printTable prints rows, of which the first is the header.
func printTable(w io.Writer, rows [][]any) error {
	var head []string
	for _, title := range rows[0] {
		head = append(head, strings.ToUpper(fmt.Sprint(title)))
	}
	table := cli.NewTable(head...)
	for _, row := range rows[1:] {
		table.Add(row...)
	}
	return table.Print(w, "")
}
