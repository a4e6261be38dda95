package report

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/filedigest"
	"choir.example/internal/eval"
	"choir.example/internal/usererr"
)

// paperTable has a row for each setup. Its cells are plain text.
type paperTable struct {
	rows    [][]string // starts with the header
	labels  int        // number of leading columns that identify the setup
	caption string
}

// Tables returns a table for a paper, as Markdown and as a LaTeX tabular that needs the booktabs
// package. Each cell holds a final metric's mean and sample standard deviation over the seeds that
// did not diverge. The metrics are named as in WriteCSV. By default, the table has the task's main
// metrics and all custom ones.
func (r *Report) Tables(metrics ...string) (markdown, latex string, err error) {
	known := append(r.metricNames(), totalNames...)
	for _, name := range metrics {
		if !slices.Contains(known, name) {
			return "", "", usererr.WithHint(fmt.Errorf("no run has the final metric %.50q", name),
				"available metrics: "+strings.Join(limited(known), ", "))
		}
	}
	if len(metrics) == 0 {
		metrics = limited(slices.DeleteFunc(r.metricNames(),
			func(name string) bool { return !r.isMain(name) }))
	}
	t := r.paperTable(metrics)
	return t.markdown(), t.latex(), nil
}

// isMain reports whether a metric is a default column of the table.
func (r *Report) isMain(name string) bool {
	switch name {
	case "personal.deviation", "personal.worst", "personal.global_accuracy":
		return false
	case BestRound:
		return false
	case "accuracy", "loss", "auc":
		return true
	}
	if strings.HasPrefix(name, nodesPrefix) {
		return r.isFairnessMetric(name)
	}
	ofTask := r.anyRun(func(run *Run) bool {
		_, ok := run.Result.Figures[name]
		return ok && run.classifies()
	})
	return strings.HasPrefix(name, "served_") || !ofTask && !strings.HasPrefix(name, "validation.")
}

func (r *Report) paperTable(metrics []string) *paperTable {
	var keys []string
	for _, group := range r.groups() {
		keys = append(keys, labelKeys(group)...)
	}
	slices.Sort(keys)
	keys = namesFirst(slices.Compact(keys))
	if len(keys) == 0 || len(r.groups()) > 1 {
		keys = slices.Insert(keys, 0, "name")
	}
	head := append(shortenKeys(keys), "seeds")
	for _, name := range metrics {
		head = append(head, metricTitle(name))
	}
	t := &paperTable{rows: [][]string{head}, labels: len(keys), caption: r.caption()}
	if slices.ContainsFunc(metrics, isOfBestRound) {
		t.caption += " " + r.BestNote()
	}
	for _, s := range r.Setups {
		var row []string
		for _, key := range keys {
			unset := "default"
			if !appliesUnset(key, keys) {
				unset = "–"
			}
			row = append(row, cmp.Or(r.shown(s, key), unset))
		}
		t.rows = append(t.rows, append(row, s.paperCells(metrics)...))
	}
	return t
}

// caption explains the table's cells, and whatever makes its runs hard to compare.
func (r *Report) caption() string {
	notes := []string{"Mean and sample standard deviation over seeds, excluding runs that diverged.",
		r.PersonalNote()}
	if n := r.Averages(); n != "" {
		notes = append(notes, "With evaluation.average, each run counts as the mean of the values "+
			"measured in its last "+n+" rounds.")
	}
	var rounds []int
	var changes []string
	digests := map[[2]string]string{}
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			f := run.Result
			if f.Ended() {
				rounds = append(rounds, f.Rounds)
			}
			if f.CodeChanged {
				changes = append(changes, fmt.Sprintf("The code changed during %s, seed %d.", s.Label, f.Seed))
			}
			for key, path := range filedigest.Paths(&run.Experiment, f.Inputs) {
				if other, ok := digests[[2]string{key, path}]; ok && other != f.Inputs[key] {
					changes = append(changes,
						"Rows use different versions of "+filepath.Base(cmp.Or(path, key))+".")
				}
				digests[[2]string{key, path}] = f.Inputs[key]
			}
		}
	}
	if rounds != nil && slices.Min(rounds) < slices.Max(rounds) {
		notes = append(notes, fmt.Sprintf("Runs differ in length, from %d to %d rounds.",
			slices.Min(rounds), slices.Max(rounds)))
	}
	slices.Sort(changes)
	return oneLine(strings.Join(append(notes, slices.Compact(changes)...), " "))
}

// paperCells returns the number of seeds, followed by a cell for each metric.
func (s *Setup) paperCells(metrics []string) []string {
	runs := slices.DeleteFunc(slices.Clone(s.Runs), func(r Run) bool { return !r.Result.Ended() })
	cells := []string{strconv.Itoa(len(runs))}
	if s.Diverged() != "" {
		cells[0] += fmt.Sprintf(" (%d diverged)", len(s.Runs)-len(runs))
	}
	for _, name := range metrics {
		var values []float64
		for _, run := range runs {
			if v, ok := s.final[run.Result][name]; ok {
				values = append(values, v)
			}
		}
		cells = append(cells, meanAndDeviation(values)+s.fewerSeeds(len(values)))
	}
	return cells
}

// meanAndDeviation formats the mean and, for several values, the sample standard deviation.
func meanAndDeviation(values []float64) string {
	n := float64(len(values))
	if n == 0 {
		return "–"
	}
	mean, deviation := eval.MeanStdDev(values)
	verb := "%.4f"
	if size := max(math.Abs(mean), deviation); size > 0 && size < 1e-3 || size >= 1e6 {
		verb = "%.2e"
	} else if size >= 100 {
		verb = "%.2f"
	}
	if n == 1 {
		return fmt.Sprintf(verb, mean)
	}
	return strings.ReplaceAll(fmt.Sprintf(verb+" ± "+verb, mean, deviation*math.Sqrt(n/(n-1))),
		"0.00e+00", "0")
}

// markdownSpecial matches the characters to escape. An underscore within a word is not markup.
var markdownSpecial = regexp.MustCompile("[\\\\|*`<\\[$~&]|\\b_|_\\b")

func (t *paperTable) markdown() string {
	var b strings.Builder
	for i, row := range t.rows {
		for _, cell := range row {
			b.WriteString("| " + markdownSpecial.ReplaceAllString(oneLine(cell), `\$0`) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			fmt.Fprint(&b, strings.Repeat("|---", t.labels),
				strings.Repeat("|--:", len(row)-t.labels), "|\n")
		}
	}
	return b.String() + "\n" + markdownSpecial.ReplaceAllString(t.caption, `\$0`) + "\n"
}

var (
	// At the start of a row, [ and * would become arguments of the preceding command.
	latexText = strings.NewReplacer(`\`, `\textbackslash{}`, "&", `\&`, "%", `\%`, "$", `\$`,
		"#", `\#`, "_", `\_`, "{", `\{`, "}", `\}`, "~", `\textasciitilde{}`, "^", `\textasciicircum{}`,
		"<", `\textless{}`, ">", `\textgreater{}`, "|", `\textbar{}`, "[", "{[}", "*", "{*}",
		"--", "-{}-", "–", "--", "±", `$\pm$`)
	exponent = regexp.MustCompile(`e\+?(-?)0*(\d+)`)
	minus    = regexp.MustCompile(`^-(\d)`)
)

func (t *paperTable) latex() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%% %s\n%% Requires \\usepackage{booktabs}.\n\\begin{tabular}{%s%s}\n\\toprule\n",
		t.caption, strings.Repeat("l", t.labels), strings.Repeat("r", len(t.rows[0])-t.labels))
	for i, row := range t.rows {
		cells := make([]string, len(row))
		for k, cell := range row {
			cells[k] = latexText.Replace(oneLine(cell))
			if i > 0 && k > t.labels {
				cells[k] = exponent.ReplaceAllString(cells[k], `$$\times10^{${1}${2}}$$`)
				cells[k] = minus.ReplaceAllString(cells[k], `$$-$$${1}`)
			}
		}
		b.WriteString(strings.Join(cells, " & ") + " \\\\\n")
		if i == 0 {
			b.WriteString("\\midrule\n")
		}
	}
	return b.String() + "\\bottomrule\n\\end{tabular}\n"
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
