package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"choir.example/internal/present/format"
	"choir.example/internal/present/names"

	"github.com/rivo/uniseg"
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
func PrintJSON(w io.Writer, v any) error { return format.WriteJSON(verbatim(w), v) }

// Table is text in columns. An empty cell is shown as a dash.
type Table struct {
	head []string
	rows [][]string
	data bool // the cells are users' data
}

// NewTable makes a table with these column names.
func NewTable(head ...string) *Table { return &Table{head: head} }

// NewDataTable is like NewTable, but never replaces identifiers in its cells with names.
func NewDataTable(head ...string) *Table { return &Table{head: head, data: true} }

// Add appends a row.
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		if row[i] = string(format.ShowBidi(fmt.Append(nil, c))); row[i] == "" {
			row[i] = "-"
		}
		if !t.data {
			row[i] = names.Show(row[i])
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
	// text/tabwriter would count a double-width character as one column.
	lines, widths := append([][]string{t.head}, t.rows...), map[int]int{}
	for _, line := range lines {
		for i, cell := range line {
			widths[i] = max(widths[i], uniseg.StringWidth(cell))
		}
	}
	var b strings.Builder
	for _, line := range lines {
		for i, cell := range line {
			b.WriteString(cell)
			if i < len(line)-1 {
				b.WriteString(strings.Repeat(" ", widths[i]-uniseg.StringWidth(cell)+2))
			}
		}
		b.WriteByte('\n')
	}
	_, err := io.WriteString(w, b.String())
	return err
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
	f, ok := verbatim(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
