package predictcmd

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/predict/scoring"
)

// forecastLayout describes the output's columns after the node and the ids.
type forecastLayout struct {
	columns []string
	rows    func(*nodeForecast, scoring.Series) [][]any
}

// stepLayout has one row for each series and step.
func stepLayout(s *schemas.Schema) forecastLayout {
	return forecastLayout{
		columns: []string{totals.TimeColumn(s), "lead", "value", "window_low", "window_high"},
		rows: func(f *nodeForecast, s scoring.Series) (rows [][]any) {
			for i, step := range f.Steps {
				rows = append(rows, []any{step, i + 1, numberAt(s.Value, i),
					numberAt(s.Low, i), numberAt(s.High, i)})
			}
			return rows
		}}
}

// writeForecasts writes the rows of each node and series, as CSV or JSON Lines.
func writeForecasts(w io.Writer, all []nodeForecast, layout forecastLayout, asJSON bool) error {
	ids := idColumns(all[0].schema)
	header := slices.Clone(ids)
	free := func(name string) string {
		for slices.Contains(header, name) {
			name += "_"
		}
		return name
	}
	for _, name := range layout.columns {
		header = append(header, free(name))
	}
	if all[0].node != "" {
		header = slices.Insert(header, 0, free(nodeColumn))
	}
	out := bufio.NewWriter(w)
	write := rowWriter(out, header, asJSON)
	for _, f := range all {
		for _, refused := range f.Refused {
			f.Series = append(f.Series, scoring.Series{ID: refused.ID})
		}
		for _, series := range f.Series {
			var start []any
			if f.node != "" {
				start = append(start, f.node)
			}
			for _, column := range ids {
				start = append(start, series.ID[column])
			}
			for _, row := range layout.rows(&f, series) {
				write(append(start, row...))
			}
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("%w: %w", errWrite, err)
	}
	return nil
}

// numberAt returns nil for a refused series.
func numberAt(values []float32, i int) any {
	if i >= len(values) {
		return nil
	}
	return numberOf(&values[i])
}

func numberOf(value *float32) any {
	if value == nil {
		return nil
	}
	return json.Number(strconv.FormatFloat(float64(*value), 'f', -1, 32))
}

// rowWriter returns a function that writes a row. The buffer's Flush reports any error.
func rowWriter(out *bufio.Writer, header []string, asJSON bool) func([]any) {
	if asJSON {
		lines := json.NewEncoder(out)
		object := map[string]any{}
		return func(row []any) {
			for i, name := range header {
				object[name] = row[i]
			}
			_ = lines.Encode(object)
		}
	}
	table := csvwriter.New(out) // it adds no buffer of its own
	cells := make([]string, len(header))
	_ = table.Write(header)
	return func(row []any) {
		for i, value := range row {
			cells[i] = fmt.Sprint(cmp.Or[any](value, ""))
		}
		_ = table.Write(cells)
	}
}
