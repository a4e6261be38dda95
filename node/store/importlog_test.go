package store

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
)

// wantImportLog checks the import log of table t. Times are given in hours since the start.
func (f *forgetful) wantImportLog(when, want string) {
	f.t.Helper()
	r := f.named("t").ImportLog()
	since := func(h importlog.Hour) float64 { return h.Time().Sub(f.start).Hours() }
	got := fmt.Sprintf("file %v, rows %v", since(r.Imported), since(r.Arrived))
	if gap := r.TypicalGap(); gap > 0 {
		got += fmt.Sprintf(", gap %v", gap.Hours())
	}
	if r.StillRefused() {
		got += fmt.Sprintf(", %s %v", r.Refusal.Kind, since(r.Refusal.At))
	}
	if got != want {
		f.t.Errorf("%s: %s, want %s", when, got, want)
	}
}

func TestTheImportLogSeesEachWayIn(t *testing.T) {
	t.Parallel()
	f := newForgetful(t)
	schema := f.schema(`"min":1,"max":99,"key":true`)
	schema.Grow = true
	s, err := f.SetSchema("t", schema)
	must(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	file := func(ctx context.Context, text string) func() {
		src := Source{Name: "a.csv", Exports: ExportsRows}
		return func() { _, _ = s.Import(ctx, strings.NewReader(text), src) }
	}
	rows := func(text string) func() { return file(t.Context(), f.csv(text)) }
	batch := func(text string) func() {
		return func() { _, _ = s.Append(t.Context(), strings.NewReader(f.csv(text)), Source{}, "") }
	}
	for hour, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"a file", rows("1@0=1 2@0=2"), "file 0, rows 0"},
		{"the same", rows("1@0=1 2@0=2"), "file 0, rows 0, imported before 1"},
		{"it only replaces", rows("1@0=3 2@0=2"), "file 2, rows 2"},
		{"that one again", rows("1@0=3 2@0=2"), "file 2, rows 2, imported before 3"},
		{"no rows", rows(""), "file 4, rows 4"},
		{"no rows again", rows(""), "file 5, rows 5"},
		{"a bad batch", batch("3@0=x"), "file 5, rows 5"},
		{"cancelled", file(ended, f.csv("3@0=1")), "file 5, rows 5"},
		{"dry runs", func() {
			for _, text := range []string{"3@0=x", "3@0=1", "1@0=3", ""} {
				_, _ = f.DryRun(t.Context(), "t", nil, strings.NewReader(f.csv(text)), nil,
					Source{})
			}
		}, "file 5, rows 5"},
		{"a bad row", rows("3@0=x"), "file 5, rows 5, bad rows 9"},
		{"a batch", batch("3@0=1"), "file 5, rows 10, bad rows 9"},
		{"feedback", func() {
			row := make(schemas.Row, s.Schema().Values())
			row[0] = 9
			must(t, s.AddExample("p1", row, f.now))
		}, "file 5, rows 11, bad rows 9"},
	} {
		f.now = f.start.Add(time.Duration(hour)*time.Hour + time.Minute)
		step.do()
		f.wantImportLog(step.name, step.want)
	}
	file(t.Context(), "a,b\n1,2\n")()
	f.restart()
	f.wantImportLog("after a restart", "file 5, rows 11, other columns 11")
	_, err = f.Drop("t")
	must(t, err)
	if r := f.table("t", `"min":1,"max":99,"key":true`).ImportLog(); r != (importlog.Record{}) {
		t.Errorf("a new table of that name: %+v", r)
	}
}

// A store of an earlier version has only the times of its imports.
func TestTheImportLogOutlivesImports(t *testing.T) {
	t.Parallel()
	f := newForgetful(t)
	s := f.table("t", `"min":1,"max":99,"owner":true`)
	for day := range 4 {
		f.now = f.start.AddDate(0, 0, 2*day)
		f.add("t", fmt.Sprintf("7@0=%d", day))
	}
	tx, err := s.table.Edit(t.Context())
	must(t, err)
	tx.RemoveValue("~imports")
	must(t, tx.Commit())
	f.wantImportLog("after an upgrade", "file 144, rows 144, gap 48")
	for _, i := range s.List() {
		_, err := s.Delete(i.ID)
		must(t, err)
	}
	f.now = f.now.AddDate(1, 0, 0)
	f.restart()
	f.wantImportLog("without imports, a year later", "file 144, rows 144, gap 48")
}

func TestARefusalIsKnownOnAFullDisk(t *testing.T) {
	t.Parallel()
	f := newForgetful(t)
	s := f.table("t", `"min":1,"max":99,"owner":true`)
	f.add("t", "7@0=1")
	s.db().SetBeforeWrite(func() error { return syscall.ENOSPC })
	_, _ = s.Import(t.Context(), strings.NewReader(f.csv("7@0=2")), Source{})
	f.wantImportLog("while it is full", "file 0, rows 0, disk full 0")
	s.db().SetBeforeWrite(func() error { return nil })
	_, err := s.Append(t.Context(), strings.NewReader(f.csv("7@0=3")), Source{}, "")
	must(t, err)
	f.restart()
	f.wantImportLog("after the next write", "file 0, rows 0, disk full 0")
}

func TestBatchesWriteTheImportLogOnceAnHour(t *testing.T) {
	t.Parallel()
	f := newForgetful(t)
	s, written := f.table("t", `"min":1,"max":99,"key":true`), map[string]bool{}
	for n := range 6 {
		f.now = f.start.Add(time.Duration(n) * 20 * time.Minute)
		before := s.db().Stats().Commits
		_, err := s.Append(t.Context(), strings.NewReader(f.csv(fmt.Sprint(n+1, "@0=1"))), Source{},
			"")
		must(t, err)
		if commits := s.db().Stats().Commits - before; commits != 1 {
			t.Errorf("batch %d takes %d commits", n, commits)
		}
		written[string(s.ImportLog().Encode())] = true
	}
	if len(written) != 2 {
		t.Errorf("written %d times in two hours", len(written))
	}
}
