package federation

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/testutil/planted"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

const paymentHeader = "customer,terminal,at,amount,loss\n"

func daysAgo(n int) string { return time.Now().UTC().AddDate(0, 0, -n).Format(time.RFC3339) }

// payments returns one payment for each customer and day. Its loss is about 70 for odd customers and
// terminals, and 20 for even ones. Ids are not inputs, so only their history can predict it.
func (s *shops) payments(customers, oldest, newest int) string {
	s.mu.Lock() // nodes import their first files concurrently
	defer s.mu.Unlock()
	csv := bytes.NewBufferString(paymentHeader)
	for age := oldest; age >= newest; age-- {
		for c := range customers {
			fmt.Fprintf(csv, "buyer-%d,till-%d,%s,%.3f,%.3f\n", c, c%10, daysAgo(age), s.rng.Float64(),
				float64(15+c%2*50)+10*s.rng.Float64())
		}
	}
	return csv.String()
}

func (s *shops) paymentSchema(settings string) *schemas.Schema {
	schema := &schemas.Schema{}
	s.must(json.Unmarshal([]byte(`{"name": "payments", "unit": "payment",
		"label": "loss", "grow": true, `+settings+`, "columns": [
		{"name": "customer", "owner": true, "required": true},
		{"name": "terminal", "kind": "key", "entity": true}, {"name": "at", "kind": "time"},
		{"name": "amount", "kind": "numeric", "max": 1},
		{"name": "loss", "kind": "numeric", "max": 100, "required": true}]}`), schema))
	schema.Complete()
	return schema
}

func eventsBy(entities string) string {
	return `"labelDelay": "1h", "history": {"by": [` + entities + `]}`
}

// withPayments gives the shops the table. Tests call importPayments to fill it.
func withPayments(settings string) func(*shops, *FederationConfig) {
	return func(s *shops, cfg *FederationConfig) {
		time.Sleep(3 * 365 * 24 * time.Hour) // retention distrusts times before 2002
		cfg.Schema, cfg.NoiseSeed = s.paymentSchema(settings), new(uint64)
		cfg.WriteCSV = func(w io.Writer, _ []schemas.Row) error {
			_, err := io.WriteString(w, paymentHeader)
			return err
		}
	}
}

func (s *shops) importPayments(customers, oldest, newest int) {
	for _, name := range s.Nodes() {
		s.importText(name, s.payments(customers, oldest, newest))
		_, err := s.Node(name).Store().Complete(s.t.Context(), time.Now())
		s.must(err)
	}
}

func (s *shops) lossOf(customer, terminal int) float64 {
	s.t.Helper()
	text := func(name, value string) input { return input{name, "BYTES", []int{1}, []string{value}} }
	return output[float64](s, s.ask(far, text("customer", fmt.Sprint("buyer-", customer)),
		text("terminal", fmt.Sprint("till-", terminal)), text("at", daysAgo(0)),
		numbers("amount", float64(customer%7)/7)), 0)[0]
}

func (s *shops) servesNextRun() uint64 {
	s.t.Helper()
	status := s.rests()
	if status.Held > 0 {
		s.t.Fatal(status.Reason)
	}
	release := status.Release
	s.serves(far, release, time.Minute)
	return release
}

// servesHeldRun waits for a run whose model is held, and releases it anyway.
func (s *shops) servesHeldRun() uint64 {
	s.t.Helper()
	r, err := s.Rollouts().RollBack(s.t.Context(),
		&choirv1.RollBackRequest{Model: "job", Version: s.rests().Held, Held: true})
	s.must(err)
	s.serves(far, r.Version, time.Minute)
	return r.Version
}

func (s *shops) wantHistoryUsed() {
	s.t.Helper()
	if even, odd := s.lossOf(2, 2), s.lossOf(3, 3); odd-even < 25 {
		s.t.Errorf("predicted %.1f and %.1f, want about 20 and 70", even, odd)
	}
}

func withUserPrivacy(d *job.Description) {
	d.Privacy.Protect, d.Privacy.Epsilon, d.Privacy.User = "example", 8, "customer"
}

func TestJobsLearnFromHistoryAndNoIDLeaves(t *testing.T) {
	tier.Long.Require(t)
	for name, change := range map[string]func(*job.Description){
		"network": func(*job.Description) {}, "masked": withMasks,
		"trees": func(d *job.Description) { withTrees(d); d.Rounds = 12 },
	} {
		t.Run(name, func(t *testing.T) {
			left := &planted.Recorder{}
			record := func(s *shops, cfg *FederationConfig) {
				cfg.Log = slog.New(slog.NewTextHandler(left, &slog.HandlerOptions{Level: slog.LevelDebug}))
				cfg.tuneNode = func(c *node.Config, d *node.Deps) {
					s.tune(c, d)
					d.Observe.Sending = func(_ string, _ uint64, _ uint32, b []byte) { _, _ = left.Write(b) }
				}
			}
			withShops(t, 1, 1, 3, func(s *shops) {
				s.importPayments(40, 12, 1)
				s.send(s.fromFiles(change))
				s.servesNextRun()
				s.wantHistoryUsed()
				s.stopJob()
				fmt.Fprint(left, s.overview(), s.job("job"))
				s.wantNoIDIn(append(left.Bytes(), s.backup(s.t)...))
			}, withPayments(eventsBy(`"customer", "terminal", "node"`)), record)
		})
	}
}

// The trees forecast relative to the node's level, so they follow it beyond all training rows.
func TestMaskedTreesFollowTheLevelOfTheNode(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		series := func(oldest, newest, level int) string {
			csv := paymentHeader
			for age := oldest; age >= newest; age-- {
				csv += fmt.Sprintf("b,t,%s,0.5,%d\n", daysAgo(age), level+age/20)
			}
			return csv
		}
		for _, name := range s.Nodes() {
			s.importText(name, series(300, 8, 20))
		}
		s.send(s.fromFiles(withTrees, withMasks, func(d *job.Description) { d.Rounds = 30 }))
		s.servesNextRun()
		s.importText(far, series(7, 1, 60))
		if got := s.lossOf(0, 0); math.Abs(got-60) > 5 {
			t.Errorf("forecast %.1f after a week of 60", got)
		}
	}, withPayments(`"history": {"by": ["node"], "horizon": "1d", "step": "1d"}`))
}

// wantNoIDIn searches for the ids of customers and terminals, and for encodings of their hashes.
func (s *shops) wantNoIDIn(sent []byte) {
	rows, err := s.Node(far).Store().Rows(store.Train)
	s.must(err)
	secrets := [][]byte{[]byte("buyer-"), []byte("till-")}
	for _, row := range rows[:10] {
		for _, hash := range row[:3] {
			for _, n := range []uint64{uint64(hash), math.Float64bits(hash)} {
				secrets = append(secrets, fmt.Append(nil, n), fmt.Appendf(nil, "%x", n),
					binary.LittleEndian.AppendUint64(nil, n), binary.BigEndian.AppendUint64(nil, n),
					binary.AppendUvarint(nil, n), binary.AppendVarint(nil, int64(n)))
			}
		}
	}
	for _, secret := range secrets {
		if bytes.Contains(sent, secret) {
			s.t.Errorf("%q has left the node", secret)
		}
	}
	if !bytes.Contains(sent, []byte("terminal_mean_7")) {
		s.t.Error("the search does not even find the job's schema")
	}
}

func TestAPrivateJobUsesOnlyItsUsersHistory(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		s.importPayments(400, 5, 1)
		request := func() *choirv1.SubmitJobRequest {
			return s.fromFiles(withUserPrivacy, func(d *job.Description) { d.Every = 0 })
		}
		for want, schema := range map[string]*schemas.Schema{
			"write by: [customer]": s.paymentSchema(eventsBy(`"terminal"`)).WithoutKeys(),
			"Schema.WithoutKeys":   schemas.WithoutGrowth(s.cfg.Schema),
		} {
			req := request()
			req.Spec.Schema = schema.Encode()
			if _, err := s.Operator().SubmitJob(s.t.Context(), req); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		s.send(request())
		s.finish("job", 2)
		s.serves(far, 1, time.Minute)
		s.wantHistoryUsed()
	}, withPayments(eventsBy(`"customer"`)))
}

func TestRemovedRowsLeaveEveryHistory(t *testing.T) {
	tier.Long.Require(t)
	keep := func(s *shops, cfg *FederationConfig) {
		cfg.tuneNode = func(c *node.Config, d *node.Deps) {
			s.tune(c, d)
			c.Keep = 20*24*time.Hour + time.Minute
		}
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		s.importPayments(40, 12, 1)
		s.send(s.fromFiles(func(d *job.Description) { d.Personalise = new(false) }))
		s.servesNextRun()
		s.stopJob()
		// The customers' numbers are multiples of 7, so that their requests have the same amount.
		const stranger = 700
		n, unknown := s.Node(far), s.lossOf(stranger, stranger)
		wantKnown := func(what string, id int, want bool) {
			t.Helper()
			for _, got := range []float64{s.lossOf(id, stranger), s.lossOf(stranger, id)} {
				if (got != unknown) != want {
					t.Errorf("%s: predicted %v, and %v without history", what, got, unknown)
				}
			}
		}
		pay := func(id, age int) {
			s.importText(far, fmt.Sprintf("%sbuyer-%d,till-%[2]d,%s,0,99\n", paymentHeader, id, daysAgo(age)))
		}
		removes := func(what string, id, age int, remove func() (any, error)) {
			t.Helper()
			pay(id, age)
			wantKnown("before "+what, id, true)
			_, err := remove()
			s.must(err)
			wantKnown("after "+what, id, false)
		}
		removes("erasure", 70, 2, func() (any, error) { return n.EraseOwner(s.t.Context(), "buyer-70") })
		pay(70, 3)
		wantKnown("tombstone", 70, false)
		removes("deletion", 77, 2, func() (any, error) {
			imports := n.Store().List()
			return n.Store().Delete(imports[len(imports)-1].ID)
		})
		removes("expiry", 84, 20, func() (any, error) {
			time.Sleep(2 * time.Minute)
			return n.Expire(s.t.Context(), false)
		})
		removes("drop", 91, 2, func() (any, error) { return n.Tables().Drop("payments") })
	}, withPayments(eventsBy(`"customer", "terminal"`)), keep)
}

func TestHistoryRaisesNoFalseAlert(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.importPayments(20, 30, 21) // too few rows for a drift reference of the node's own
		s.send(s.fromFiles())
		s.servesNextRun()
		for age := 20; age > 0; age -= 10 {
			s.importPayments(20, age, age-9)
			for i := range 60 {
				s.lossOf(i%20, i%10)
			}
			s.servesNextRun()
		}
		time.Sleep(35 * time.Second)
		s.wantHistoryUsed()
		status := s.status(far)
		w := status.Evaluations[0]
		for i, rmse := range []*float64{w.Others, w.Alone, w.Personal, status.Live[0].Days[0].Shared} {
			if rmse == nil || *rmse > 15 { // it is 25 without history
				t.Errorf("metric %d of %v", i, w)
			}
		}
		if drift := fmt.Sprint(status.Live[0].Newest); strings.Contains(drift, "_mean") {
			t.Error("history features are checked for drift: ", drift)
		}
		if alerts := s.overview().Concerns; len(alerts) > 0 {
			t.Error(alerts)
		}
		s.stopJob()
	}, withPayments(eventsBy(`"customer", "terminal", "node"`)), withNodeChecks)
}

// withNodeChecks makes nodes train local models and refuse worse releases, as deployed nodes do.
func withNodeChecks(s *shops, cfg *FederationConfig) {
	cfg.tuneNode = func(c *node.Config, d *node.Deps) {
		s.tune(c, d)
		c.Alone, c.ServeWorse = true, false
	}
}

// Each series is a random walk, so a longer horizon, or no history, gives a much worse model.
func TestUpdatesOfHistoryAreServed(t *testing.T) {
	tier.Costly.Require(t)
	forecast := func(horizon string) string {
		return `"history": {"by": ["terminal"], "step": "1d", "horizon": "` + horizon + `"}`
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		for _, name := range s.Nodes() {
			csv := bytes.NewBufferString(paymentHeader)
			for till := range 30 {
				for age, x := 40, 50.; age > 0; age-- {
					x = min(max(x+6*s.rng.NormFloat64(), 0), 100)
					fmt.Fprintf(csv, "b%d,till-%d,%s,0,%.2f\n", s.rng.Uint32(), till, daysAgo(age), x)
				}
			}
			s.importText(name, csv.String())
		}
		converges := func(d *job.Description) { d.Rounds = 40 } // or the baseline would beat it
		s.send(s.fromFiles(converges))
		release := s.servesNextRun()
		for _, c := range [][2]string{
			{forecast("7d"), "history.horizon from 1d to 7d"},
			{`"ignore": ["other"]`, "history.horizon from 7d to none"},
			{forecast("1d"), "history.horizon from none to 1d"},
		} {
			s.cfg.Schema = s.paymentSchema(c[0])
			req := asUpdate(s.fromFiles(converges))
			if s.cfg.Schema.History == nil {
				_, err := s.Operator().SubmitJob(s.t.Context(), req)
				if !strings.Contains(fmt.Sprint(err), "would lose the history of terminal.") {
					t.Error(err)
				}
				req.Narrow = true
			}
			if changes := s.send(req).Changes; !strings.Contains(changes[0].How, c[1]) {
				t.Errorf("got %v, want %s", changes, c[1])
			}
			before := release
			serve := s.servesNextRun
			if req.Narrow { // the history was known in time, so the gate compares the two models
				serve = s.servesHeldRun
			}
			if release = serve(); release == before {
				t.Errorf("%s: %s", c[1], s.job("job").Reason)
			}
		}
		s.stopJob()
	}, withPayments(forecast("1d")), withNodeChecks)
}
