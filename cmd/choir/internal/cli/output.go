package cli

import (
	"cmp"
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

// OutputFlag adds the -o flag, which selects the output format, to a command.
type OutputFlag struct {
	Output string `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
}

// JSON reports whether the user selected JSON output.
func (o OutputFlag) JSON() bool { return o.Output == "json" }

// PrintResult prints a command's result. If JSON output is selected, it prints the `object`
// argument to t.Out. Otherwise it prints one line to w, formatted as by fmt.Printf.
func (o OutputFlag) PrintResult(
	t *Terminal, w io.Writer, object map[string]any, format string, args ...any,
) error {
	if o.JSON() {
		return PrintJSON(t.Out, object)
	}
	_, err := fmt.Fprintf(w, format+"\n", args...)
	return err
}

// PrintJSON writes v as JSON, followed by a newline.
func PrintJSON(w io.Writer, v any) error { return format.WriteJSON(raw(w), v) }

// Table formats rows as aligned columns. An empty cell is shown as a dash.
type Table struct {
	head []string
	rows [][]string
	// `data` is true if the cells hold user data. Such cells are printed as they are. In other
	// tables, encoded identifiers are converted back to display names.
	data bool
}

// NewTable returns an empty table with the given column headers.
func NewTable(head ...string) *Table { return &Table{head: head} }

// NewDataTable returns an empty table for user data, with the given column headers. Other tables
// convert encoded identifiers back to display names (see names.Show). This table does not, because
// that would alter the data.
func NewDataTable(head ...string) *Table { return &Table{head: head, data: true} }

// Add appends a row. Each cell stays on one line.
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = cmp.Or(format.OneLine(fmt.Sprint(c)), "-")
		if !t.data {
			row[i] = names.Show(row[i])
		}
	}
	t.rows = append(t.rows, row)
}

// Print writes the table to w. If the table has no rows, Print writes the string argument (`none`)
// instead.
func (t *Table) Print(w io.Writer, none string) error {
	if len(t.rows) == 0 {
		_, err := fmt.Fprintln(w, none)
		return err
	}
	// Align the columns here, because text/tabwriter counts a double-width character as one column.
	lines := [][]string{nil}
	for _, name := range t.head {
		lines[0] = append(lines[0], format.OneLine(name))
	}
	lines = append(lines, t.rows...)
	widths := map[int]int{}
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

// Timestamp formats Unix milliseconds as RFC 3339. It returns "" for 0.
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

// ShellQuote quotes text, if necessary, so that a user can paste it into a shell command.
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
	f, ok := raw(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Truncate replaces what exceeds a number of terminal columns with an ellipsis.
func Truncate(text string, width int) string {
	letters := []rune(text)
	for n := range letters {
		if uniseg.StringWidth(string(letters[:n+1])) > width {
			return string(letters[:n]) + "…"
		}
	}
	return text
}
