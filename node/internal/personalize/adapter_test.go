package personalize

import (
	"context"
	"crypto/rand"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"

	"github.com/prometheus/client_golang/prometheus"
)

// shop is the part of a node that trains personal models, with a release that mispredicts all its
// rows.
type shop struct {
	*Adapter
	t       *testing.T
	table   *store.Store
	release *model.Model
	busy    atomic.Bool
	files   int
}

func withShop(t *testing.T, cfg Config, test func(*shop)) {
	t.Parallel()
	_, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(27 * 365 * day) // rows do not expire while the clock shows an implausible date
		cfg.Dir = t.TempDir()
		log, tables := slog.New(slog.DiscardHandler), storetest.Tables(t, cfg.Dir)
		s := &shop{t: t, release: bad, table: fedtest.Must(tables.SetSchema("", bad.Schema))}
		server := fedtest.Must(inference.New(inference.Config{}, inference.Deps{Log: log, Now: time.Now,
			Rand: rand.Reader, Tables: tables, Metrics: inference.NewMetrics(prometheus.NewRegistry())}))
		e := &acceptance.Evaluator{Server: server, Tables: tables, IsBusy: s.busy.Load, Log: log,
			Examples: examples.NewPool(fedtest.Must(examples.NewBudget("48MiB", 0)))}
		e.Open(cfg.Dir, fedtest.Box(t, cfg.Dir))
		when := &schedule.Schedule{Now: time.Now, Fork: func() string { return "" }}
		s.Adapter = New(cfg, Deps{Server: server, Evaluator: e, Schedule: when,
			Now: time.Now, Log: log})
		e.Personal = s.Of
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		wg.Go(func() { s.Run(ctx) })
		wg.Go(func() { e.Run(ctx, when) })
		test(s)
	})
}

// add imports the given number of training rows, and a quarter as many validation rows.
func (s *shop) add(rows int) {
	s.files++
	for _, part := range []store.Part{store.Validation, store.Train} {
		n := map[store.Part]int{store.Train: rows, store.Validation: rows / 4}[part]
		_, err := s.table.Import(s.t.Context(),
			strings.NewReader(fedtest.Members(n)+strings.Repeat("\n", s.files)),
			store.Source{Name: "f.csv", Part: part, Exports: store.ExportsRows})
		if err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *shop) serve(b acceptance.Basis) {
	next := *s.release
	version, _ := s.Server.Version("toy")
	s.release, b.Personalise, b.Release = &next, true, version+1
	s.Evaluator.RecordServing(s.release, b)
	_, id := nodetest.Encode(s.t, s.release)
	s.Server.Swap(s.release, version+1, id)
	if err := s.Prune(); err != nil {
		s.t.Fatal(err)
	}
}

// want waits, and checks the status.
func (s *shop) want(after time.Duration, text string) {
	s.t.Helper()
	time.Sleep(after)
	all := s.Statuses()
	if len(all) != 1 || !strings.Contains(all[0].String(), text) ||
		(s.Of(s.release) != nil) != (all[0].Rows > 0) {
		s.t.Fatalf("%q, want %q", all, text)
	}
}

func TestAModelFollowsItsRows(t *testing.T) {
	tier.Long.Require(t)
	withShop(t, Config{}, func(s *shop) {
		s.serve(acceptance.Basis{})
		s.want(time.Second, "no training rows")
		s.add(400)
		s.want(2*checkInterval, "trained on 400 rows")
		s.add(20)
		s.want(time.Hour, "trained on 400 rows")
		s.want(day, "trained on 420 rows")
		s.add(60)
		s.want(2*checkInterval, "trained on 480 rows")
		s.add(100)
		s.want(2*checkInterval, "trained on 480 rows")
		s.want(minRetrainInterval, "trained on 580 rows")

		time.Sleep(time.Minute)
		shown := s.Evaluator.Results()[0].String()
		if !regexp.MustCompile(`federated 0\.0\d+, personal 1\.000 \(release 1\)`).MatchString(shown) {
			t.Error(shown)
		}
		s.busy.Store(true)
		s.serve(acceptance.Basis{})
		s.want(time.Hour, "serving the federated model")
		s.busy.Store(false)
		s.want(2*checkInterval, "trained on 580 rows")
	})
}

func TestAModelLearnsFromTheRowsOfItsRelease(t *testing.T) {
	tier.Costly.Require(t)
	withShop(t, Config{Personalise: new(true)}, func(s *shop) {
		s.add(300)
		time.Sleep(10 * day)
		newest := review.Window{At: time.Now().UnixMilli(), Newest: review.WholePPM / 4}
		s.serve(acceptance.Basis{Train: newest, Validation: newest})
		s.want(time.Second, "the job detected concept drift, and the node's rows are from before the drift")
		s.add(100)
		// the 100 new rows plus a quarter of the 375 older ones
		s.want(2*checkInterval, "trained on 194 rows")

		time.Sleep(2 * day)
		s.add(80)
		s.serve(acceptance.Basis{Private: true, Days: 3})
		s.want(time.Second, "trained on 181 rows") // a window is never empty, so it has one older row
		s.want(2*day+time.Hour, "trained on 81 rows")
	})
}

func TestExpiryOnlySchedulesATraining(t *testing.T) {
	tier.Long.Require(t)
	withShop(t, Config{}, func(s *shop) {
		keep := store.Keep{All: day, Now: time.Now, Machine: time.Now}
		if err := s.Evaluator.Tables.SetKeep(keep); err != nil {
			t.Fatal(err)
		}
		s.add(20)
		time.Sleep(2 * day)
		s.add(400)
		s.serve(acceptance.Basis{})
		s.want(time.Hour, "trained on 420 rows")
		s.busy.Store(true)
		fedtest.Must(s.Evaluator.Tables.Expire(t.Context(), store.Sweep{Destroy: true, Confirm: true}))
		s.want(time.Hour, "trained on 420 rows")
		s.busy.Store(false)
		s.want(2*checkInterval, "trained on 400 rows")
	})
}

func TestNothingIsTrainedDuringAnErasure(t *testing.T) {
	withShop(t, Config{}, func(s *shop) {
		s.add(100)
		s.serve(acceptance.Basis{})
		s.want(time.Second, "trained on 100 rows")
		resume := fedtest.Must(s.Suspend())
		s.want(0, "serving the federated model")
		s.want(time.Hour, "serving the federated model")
		resume()
		s.want(time.Second, "trained on 100 rows")

		s.busy.Store(true)
		fedtest.Must(s.table.Delete(s.table.List()[0].ID))
		s.want(0, "serving the federated model")
		s.busy.Store(false)
		s.want(2*checkInterval, "trained on 100 rows")
		fedtest.Must(s.Evaluator.Tables.Drop(s.release.Schema.Name))
		s.want(0, "serving the federated model")
	})
}

// Local training and personalisation both yield to rounds. If they also yielded to each other,
// neither would ever finish.
func TestTrainingAloneAndAdaptingTakeTurns(t *testing.T) {
	withShop(t, Config{}, func(s *shop) {
		done := fedtest.Must(s.Evaluator.Claim(t.Context(), 11<<20,
			func() { t.Error("training alone is to give way") }))
		s.add(100)
		s.serve(acceptance.Basis{})
		s.want(time.Minute, "being trained")
		done()
		s.want(time.Second, "trained on 100 rows")
	})
}

// A malicious coordinator may misreport a job's settings.
func TestACoordinatorCannotSwitchItOnForProtectedRows(t *testing.T) {
	for name, protects := range map[string]bool{"a policy": true, "a private job": false} {
		t.Run(name, func(t *testing.T) {
			withShop(t, Config{Protects: protects}, func(s *shop) {
				s.add(100)
				s.serve(acceptance.Basis{Private: !protects})
				time.Sleep(time.Minute)
				if s.Of(s.release) != nil || s.Statuses() != nil {
					t.Error(s.Statuses())
				}
			})
		})
	}
}

func TestAModelSavedWithoutUnfamiliarCategoriesIsRetrained(t *testing.T) {
	withShop(t, Config{}, func(s *shop) {
		s.add(100)
		s.serve(acceptance.Basis{})
		s.want(time.Second, "trained on 100 rows")
		s.busy.Store(true)
		s.restart()
		if s.isDue(s.release) {
			t.Error("a current model is retrained after a restart")
		}
		old, lacking := *s.entryOf(s.release), *s.Of(s.release)
		lacking.Columns, old.Model = slices.Clone(lacking.Columns), &lacking
		for i := range lacking.Columns {
			lacking.Columns[i].Values, lacking.Columns[i].Unfamiliar = nil, nil
		}
		old.source = s.table.Snapshot()
		defer old.source.Close()
		if err := s.save(&old); err != nil {
			t.Fatal(err)
		}
		s.restart()
		s.want(0, "retraining is pending")
		s.busy.Store(false)
		s.want(2*checkInterval, "trained on 100 rows")
		if s.isDue(s.release) {
			t.Error("the model was not retrained")
		}
	})
}
