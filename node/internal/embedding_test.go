package internal_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/node/store"
)

func wantLines(t *testing.T, table *store.Store, want string) {
	t.Helper()
	var lines []string
	for _, s := range embedding.Statuses([]*store.Store{table}) {
		lines = append(lines, s.Lines()...)
	}
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("the status is %q, want %q", got, want)
	}
}

// Background encoding follows the schedule, resumes after a restart, and encodes no text twice.
func TestRunEncodesEachTextOnce(t *testing.T) {
	e, dir := texttest.NewEncoders(t), t.TempDir()
	synctest.Test(t, func(t *testing.T) { // virtual time starts at midnight
		var log bytes.Buffer
		when := &schedule.Schedule{Hours: "1-2 UTC", Now: time.Now, Fork: func() string { return "" }}
		start := func() (_ *store.Store, stop func()) {
			tables := storetest.Tables(t, dir)
			table := texttest.Table(t, tables)
			ctx, cancel := context.WithCancel(t.Context())
			go embedding.New(tables, e, slog.New(slog.NewTextHandler(&log, nil))).Run(ctx, when)
			return table, func() {
				cancel()
				synctest.Wait()
				_ = tables.Close()
			}
		}
		after := func(d time.Duration, texts int64) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := e.Texts.Load(); got != texts {
				t.Fatalf("%d texts were encoded, want %d", got, texts)
			}
		}
		e.Each = func() { // a block has 31 rows
			if e.Texts.Load() == 62 {
				when.Hours = "3-4 UTC"
			}
		}
		table, stop := start()
		storetest.Import(t, table, store.Train, texttest.CSV(0, 100))
		storetest.Import(t, table, store.Held, texttest.CSV(100, 110))
		if _, err := embedding.Want(t.Context(), table, e.Schema); err != nil {
			t.Fatal(err)
		}
		after(59*time.Minute, 0)
		const status = "column text of table texts: %d of %d rows encoded with tiny"
		wantLines(t, table, fmt.Sprintf(status, 0, 100))

		after(10*time.Minute, 62)
		wantLines(t, table, fmt.Sprintf(status, 62, 100))
		stop()

		when.Hours = ""
		when.Set(schedule.Paused)
		table, stop = start()
		defer stop()
		after(time.Minute, 62)
		when.Set(schedule.ByConfig)
		after(time.Minute, 100)
		storetest.Import(t, table, store.Validation,
			texttest.CSV(200, 205)+"1,"+strings.Repeat("card ", 600)+",1\n")
		after(time.Minute, 106)
		wantLines(t, table, fmt.Sprintf(status, 106, 106)+"; 1 long text truncated")

		e.Gone.Store(true)
		after(time.Minute, 106)
		wantLines(t, table, "")
		if embedding.Remaining(table, e.Schema) != 106 || log.Len() > 0 {
			t.Errorf("%d rows lack vectors, want all; log: %s", embedding.Remaining(table, e.Schema), &log)
		}
	})
}

func TestStatusCountsHashedRows(t *testing.T) {
	tables := storetest.Tables(t, t.TempDir())
	hashed := texttest.Schema(t, texttest.Hashes)
	if err := tables.Main().SetSchema(hashed); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, tables.Main(), store.Train, texttest.CSV(0, 40))
	table := texttest.Table(t, tables)
	wantLines(t, table,
		"table texts stores only hashes instead of texts for text in 40 rows, so jobs with an "+
			"encoder skip these rows; import the files again to store the texts")
	e := texttest.NewEncoders(t)
	err := embedding.New(tables, e, slog.Default()).Finish(t.Context(), table, e.Schema, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if got := embedding.Statuses([]*store.Store{table})[0].Encoded[0].Rows; got != 0 {
		t.Errorf("%d hashed rows count as encoded", got)
	}
	storetest.Import(t, table, store.Train, texttest.CSV(0, 40))
	wantLines(t, table, "column text of table texts: 0 of 40 rows encoded with tiny")
}

func TestWaitingRowsAreEncoded(t *testing.T) {
	tables, own := storetest.Tables(t, t.TempDir()), texttest.Schema(t, `"encoder":"tiny"`)
	own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time})
	own.LabelDelay = "30d"
	table, err := tables.SetSchema("", own)
	if err != nil {
		t.Fatal(err)
	}
	// One row of the first file is mature, and none of the second.
	const head = "who,text,y,at\n"
	storetest.Import(t, table, store.Train, head+"1,card,0,2020-01-01\n2,lost card,1,2020-03-01\n")
	storetest.Import(t, table, store.Train, head+"3,new card,0,2020-03-02\n")
	e := texttest.NewEncoders(t)
	err = embedding.New(tables, e, slog.Default()).Finish(t.Context(), table, e.Schema, time.Hour)
	if err != nil || e.Texts.Load() != 3 {
		t.Errorf("%d texts were encoded, want 3: %v", e.Texts.Load(), err)
	}
	wantLines(t, table, "column text of table texts: 3 of 3 rows encoded with tiny")
}
