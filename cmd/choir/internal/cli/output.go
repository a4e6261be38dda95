package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"choir.example/internal/present/format"

	"golang.org/x/term"
)

// OutputFlag is the flag -o.
type OutputFlag struct {
	Output string `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
}

// JSON reports whether the output is JSON.
func (o OutputFlag) JSON() bool { return o.Output == "json" }

// PrintResult prints the object to t.Out if the output is JSON, otherwise the formatted line to w.
func (o OutputFlag) PrintResult(
	t *Terminal, w io.Writer, object map[string]any, format string, args ...any,
) error {
	if o.JSON() {
		return PrintJSON(t.Out, object)
	}
	_, err := fmt.Fprintf(w, format+"\n", args...)
	return err
}

// PrintJSON writes one JSON object and a line end.
func PrintJSON(w io.Writer, v any) error { return format.WriteJSON(w, v) }

// Table is text in columns. An empty cell is shown as a dash.
type Table struct {
	head []string
	rows [][]string
}

// NewTable makes a table with these column names.
func NewTable(head ...string) *Table { return &Table{head: head} }

// Add appends a row.
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		if row[i] = string(format.ShowBidi(fmt.Append(nil, c))); row[i] == "" {
			row[i] = "-"
		}
	}
	t.rows = append(t.rows, row)
}

// Print writes the table, or the text none if it has no rows.
func (t *Table) Print(w io.Writer, none string) error {
	if len(t.rows) == 0 {
		_, err := fmt.Fprintln(w, none)
		return err
	}
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, strings.Join(t.head, "\t"))
	for _, row := range t.rows {
		fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	return tw.Flush()
}

// Timestamp formats Unix milliseconds as RFC 3339. 0 gives an empty text.
func Timestamp(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

// FormatPairs formats a map as KEY=VALUE,KEY=VALUE, sorted by key.
func FormatPairs(m map[string]string) string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, k+"="+m[k])
	}
	return strings.Join(out, ",")
}

// ShellQuote quotes a text for a command that a person may copy, if a shell would change it.
func ShellQuote(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("+,-./:@_", r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
