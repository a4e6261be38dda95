package trycmd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/tryout"
	"choir.example/internal/job"
	"choir.example/internal/testutil/tier"
)

// compareModels runs the comparison on two nodes' files. It also returns the directory that
// contains schema.yaml.
func compareModels(
	t *testing.T, schema, header string, rows int, row func(node, i int) string,
) (*tryout.Result, string) {
	t.Helper()
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	s, err := rowsfile.ReadSchema(write("schema.yaml", []byte(schema)))
	if err != nil {
		t.Fatal(err)
	}
	c := tryout.Config{Schema: s.WithoutKeys()}
	for node, name := range []string{"north", "south"} {
		text := []byte(header + "\n")
		for i := range rows {
			text = fmt.Appendln(text, row(node, i))
		}
		c.Files = append(c.Files, tryout.File{Node: name, Path: write(name+".csv", text)})
	}
	r, err := tryout.Run(t.Context(), c)
	if err != nil || len(r.Failed) > 0 {
		t.Fatal(err, r)
	}
	return r, dir
}

func wantPrinted(t *testing.T, r *tryout.Result, texts ...string) {
	t.Helper()
	var out strings.Builder
	if err := printResult(&out, r); err != nil {
		t.Fatal(err)
	}
	for _, want := range texts {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

const parcelsSchema = `{name: parcels, unit: parcel, label: postage, columns: [
	{name: kg, kind: numeric, max: 10}, {name: postage, kind: numeric, min: -99, max: 99}]}`

// parcel returns a row whose postage equals its weight.
func parcel(node, i int) string {
	return fmt.Sprintf("%.1f,%.1[1]f", float64((37*i+node)%100)/10)
}

func TestALeakIsPrinted(t *testing.T) {
	tier.Long.Require(t)
	r, _ := compareModels(t, parcelsSchema, "kg,postage", 300, parcel)
	wantPrinted(t, r, "\nwarning: ", "relies most on column kg")
}

// Every series rises by 1 per day, a trend that no column captures.
func TestSeriesArePrinted(t *testing.T) {
	tier.Long.Require(t)
	day := func(n int) string {
		return time.Date(2026, 3, 1+n, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	}
	r, _ := compareModels(t, `{name: s, unit: row, label: sales, columns: [
		{name: at, kind: time}, {name: offer, kind: boolean},
		{name: item, kind: category, categories: [i0, i1, i2, i3, i4, i5]},
		{name: sales, kind: numeric, min: -99, max: 999}]}`, "at,offer,item,sales", 300,
		func(node, i int) string {
			return fmt.Sprintf("%s,%v,i%d,%d", day(i/6), i%5 == 0, i%6, 100*node+10*(i%6)+i/6)
		})
	wantPrinted(t, r, "No model is better than the baseline.", "the schema has no history")
	var page strings.Builder
	if err := r.WriteHTML(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"the newest rows, with at from " + day(40), "seasonal naive",
		"series by file and item", "the moving average forecast of each series", "Forecasts 1d ahead"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("no %q in the report", want)
		}
	}
}

func TestTotalsArePrinted(t *testing.T) {
	tier.Long.Require(t)
	r, _ := compareModels(t, `{name: s, unit: line, label: n, columns: [{name: at, kind: time},
		{name: item, entity: true}, {name: n, kind: numeric, max: 99}],
		history: {by: [item], horizon: 14d, step: 1d, totals: true}}`, "at,item,n", 300,
		func(_, i int) string { return fmt.Sprintf("2024-03-%02d,i%d,1", 1+i/10, i%7) })
	wantPrinted(t, r, " lines became ", "RMSE by lead time", "\nexponential smoothing",
		"of the horizon's 14 steps", "own mix, on average: model ", "The stock for --cover 0.8")
}

// choir up submits the job file, so the file must contain the settings that choir try used.
func TestTheJobFileHasTheSettingsOfTheTrial(t *testing.T) {
	tier.Long.Require(t)
	r, dir := compareModels(t, parcelsSchema, "kg,postage", 30, parcel)
	schema, err := rowsfile.ReadSchema(filepath.Join(dir, "schema.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range r.Models {
		path := filepath.Join(dir, "job.yaml")
		if err := os.WriteFile(path, m.JobFile("postage", "schema.yaml"), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := jobfile.Read(path, jobfile.Overrides{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		m.Job.Name, m.Job.Model = s.Spec.Name, s.Spec.Model
		want, err := m.Job.Spec(schema)
		if err != nil || !bytes.Equal(s.Spec.Algorithm, want.Algorithm) ||
			!job.HasCodec(&m.Job.Settings) || fmt.Sprint(m.Job.Quantiles) != "[0.1 0.9]" ||
			!s.Spec.Personalise {
			t.Errorf("%s: submitted %s, tried %s: %v", m.Name, s.Spec.Algorithm,
				want.GetAlgorithm(), err)
		}
	}
}
