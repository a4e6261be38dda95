package training

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// newTextTrainer returns a trainer with a table of texts, and a task of a job with an encoder.
func newTextTrainer(
	t *testing.T, e *texttest.Encoders, own *schemas.Schema, csv string,
) (*testTrainer, *choirv1.Task) {
	b, dir := newTestTrainer(t, "node-01", 0, 0), t.TempDir()
	b.store = fedtest.Must(b.Tables.SetSchema("", own))
	b.Ledger = fedtest.Must(budget.OpenLedger(dir, fedtest.Box(t, dir)))
	b.Examples.Backlog = embedding.New(b.Tables, e, slog.Default())
	storetest.Import(t, b.store, store.Train, csv)
	m := texttest.Model(t, e.Schema)
	return b, b.task(func(t *choirv1.Task) {
		t.Job.Schema, t.Job.WeightCap, t.Model = e.Schema.Encode(), 1<<20, b.publish(m)
	})
}

func wantPublic(t *testing.T, err error, public string) {
	t.Helper()
	if why, ok := errors.AsType[*refusal.Error](err); !ok ||
		!strings.Contains(why.Public.String(), public) {
		t.Errorf("got %v, want a refusal that says %q", err, public)
	}
}

// Encoding a text takes 30 ms, and a round lasts 20 s.
func TestABacklogIsEncodedOrReported(t *testing.T) {
	tier.Long.Require(t)
	const large = embedding.SmallBacklog + 400
	for name, c := range map[string]struct {
		rows             int
		hidden, declines bool
	}{
		"small":     {rows: 1000},
		"large":     {rows: large, declines: true},
		"protected": {rows: large, hidden: true},
	} {
		e := texttest.NewEncoders(t)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b, task := newTextTrainer(t, e, e.Schema, texttest.CSV(0, c.rows))
				task.RemainingMs, e.Each = 20_000, func() { time.Sleep(30 * time.Millisecond) }
				needs := fedtest.Must(b.RequirementsOf(NewTask(task)))
				fedtest.Must(embedding.Want(t.Context(), b.store, e.Schema))
				if c.hidden {
					afterPrivateJob(b.Trainer)
				}
				if c.declines {
					_, err := b.work(t.Context(), task)
					wantPublic(t, err, "the node is still encoding its texts")
				}
				why := b.UnfitReason(needs) // carries the frozen sentence, for older coordinators
				if (why.GetReason() == "it is still encoding its texts") != c.declines {
					t.Errorf("before the work it tells %v", why)
				}
				if u := b.do(task); u.Weight != int64(c.rows) || e.Texts.Load() != int64(c.rows) {
					t.Errorf("it trained on %d rows and encoded %d, want %d", u.Weight, e.Texts.Load(), c.rows)
				}
				if why := b.UnfitReason(needs); why != nil {
					t.Errorf("after the work it tells %v", why)
				}
			})
		})
	}
}

func TestVectorsOfFewOwnersDoNotLeave(t *testing.T) {
	t.Parallel()
	e := texttest.NewEncoders(t)
	regulars := texttest.CSV(0, 9)
	for i := range 20 {
		regulars += fmt.Sprintf("9,card %d,1\n", i)
	}
	for csv, enough := range map[string]bool{texttest.CSV(0, 9): false, regulars: false,
		texttest.CSV(0, 10): true, regulars + ",card,1\n": true} {
		b, task := newTextTrainer(t, e, e.Schema, csv)
		_, err := b.work(t.Context(), task)
		if !enough {
			wantPublic(t, err, "fewer than 10 customers or rows")
		} else if err != nil {
			t.Error(err)
		}
	}
}

func TestAJobDoesNotMakeATableKeepTexts(t *testing.T) {
	t.Parallel()
	e, own := texttest.NewEncoders(t), texttest.Schema(t, texttest.Hashes)
	own.Grow = true
	b, task := newTextTrainer(t, e, own, texttest.CSV(0, 20))
	_, err := b.work(t.Context(), task)
	nodetest.WantError(t, err,
		"set keep: true on it with choir data schema, then import the files again")
	if b.store.Schema().Columns[1].KeepsText() {
		t.Error("the table keeps texts now")
	}
}

func TestHashesAreNamedUnlessRowsAreHidden(t *testing.T) {
	t.Parallel()
	e := texttest.NewEncoders(t)
	b, task := newTextTrainer(t, e, texttest.Schema(t, texttest.Hashes), texttest.CSV(0, 40))
	b.store = fedtest.Must(b.Tables.SetSchema("", e.Schema))
	const hint = "only hashes of their texts are stored; import their files again"
	_, err := b.work(t.Context(), task)
	wantPublic(t, err, hint)
	needs := fedtest.Must(b.RequirementsOf(NewTask(task)))
	if why := b.UnfitReason(needs).GetReason(); !strings.Contains(why, hint) {
		t.Errorf("it tells %q", why)
	}
	afterPrivateJob(b.Trainer)
	if why := b.UnfitReason(needs).GetReason(); why == "" || strings.Contains(why, "hashes") {
		t.Errorf("with protected rows it tells %q", why)
	}
}
